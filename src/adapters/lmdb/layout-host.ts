/** Gives a controller read and write access to the layout of a topic in LMDB. */
import { IsthmusError, messageOf } from '../../modules/errors.js';
import type { AtomicSegmentHost, CommitResult, LayoutStore } from '../../ports/index.js';
import type { Tables } from './environment.js';
import { recordLayout, sealSegments } from './layout-changes.js';
import type { TopicState } from './topic-state.js';

/** Gives a controller access to a topic's layout. The callback `removed` triggers the cleanup of deleted segments. */
export function layoutStore(topic: TopicState, removed: () => void): LayoutStore {
  return {
    load: async () => topic.layout(),
    watch: (signal) => topic.layouts(signal, (layout) => layout),
    async commit(expectedEpoch, layout): Promise<CommitResult> {
      const commit = (tables: Tables) => {
        const current = topic.layout();
        if (current.epoch !== expectedEpoch) return;
        if (layout.epoch > expectedEpoch) return recordLayout(tables, topic.id, current, layout);
        const rule = 'a commit must raise the epoch, otherwise two commits could succeed on the same one';
        throw new IsthmusError('invalidArgument', `epoch ${layout.epoch} over ${expectedEpoch}: ${rule}`);
      };
      let gone: readonly number[] | undefined;
      try {
        gone = await topic.environment.transact(commit);
      } catch (error) {
        if (error instanceof IsthmusError) throw error;
        return { type: 'failed', reason: messageOf(error) };
      }
      if (gone === undefined) return { type: 'conflict' };
      topic.layoutChanged.wake();
      topic.wakeSegments(layout.segments.keys());
      topic.forgetSegments(gone);
      if (gone.length > 0) removed();
      return { type: 'committed' };
    },
  };
}

export function segmentHost(topic: TopicState): AtomicSegmentHost {
  return {
    supports: { atomicLayoutChange: true },
    async list() {
      const rows = topic.environment.tables.segments.getRange({ start: [topic.id], end: [topic.id + 1] });
      return [...rows]
        .filter(({ value }) => value.state !== 'deleted')
        .map(({ key, value }) => ({ segmentId: key[1], sealed: value.state === 'sealed' }));
    },
    // Creating segments is a no-op in this adapter: storing a layout already creates its segments.
    create: async () => undefined,
    async seal([...segmentIds]) {
      await topic.environment.transact((tables) => sealSegments(tables, topic, segmentIds));
      topic.wakeSegments(segmentIds);
    },
  };
}
