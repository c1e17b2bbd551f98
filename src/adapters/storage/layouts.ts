/** Stores the layouts of a topic. One transaction seals, creates and deletes the segments that a new layout changes. */
import { DedupWindow, inheritedWindow } from '../../core/dedup/index.js';
import { checkInteger } from '../../core/errors.js';
import { formatLayout, type Layout } from '../../core/layout/index.js';
import type { AtomicSegmentHost, CommitResult, LayoutStore } from '../../ports/index.js';
import type { TopicRecord } from './format.js';
import type { Transaction } from './records.js';
import type { TopicState, TopicStore } from './topic-store.js';

export function layoutHost(topic: TopicStore): { readonly store: LayoutStore; readonly segments: AtomicSegmentHost } {
  const { keys, records } = topic;
  return {
    store: {
      load: async () => (await topic.state()).layout,
      watch: (signal) => topic.layouts(signal),
      commit: (expectedEpoch, layout) => commit(topic, expectedEpoch, layout),
    },
    segments: {
      supports: { atomicLayoutChange: true },
      list: async () => {
        const { layout } = await topic.state();
        const values = await records.read(topic.segmentKeys(layout));
        return [...layout.segments.keys()].flatMap((segmentId) => {
          const segment = values.get(keys.segment(segmentId));
          return segment === undefined ? [] : [{ segmentId, sealed: segment.sealed }];
        });
      },
      // `commit` has already created the segments.
      create: async () => undefined,
      seal: async (segmentIds) => {
        const sealed = segmentIds.map((segmentId) => keys.segment(segmentId));
        await records.update(sealed, (transaction) => {
          for (const key of sealed) {
            const segment = transaction.get(key);
            if (segment !== undefined) transaction.put(key, { ...segment, sealed: true });
          }
        });
      },
    },
  };
}

export function commit(topic: TopicStore, expectedEpoch: number, layout: Layout): Promise<CommitResult> {
  return topic.change(
    (state) => [...topic.segmentKeys(state.layout), ...topic.segmentKeys(layout)],
    (transaction, state) => {
      if (state.layout.epoch !== expectedEpoch) return { type: 'conflict' };
      checkInteger('the epoch of the new layout', layout.epoch, expectedEpoch + 1);
      replaceLayout(topic, transaction, state, layout);
      return { type: 'committed' };
    },
  );
}

/** Needs locks on the topic, and on the segments of both layouts. */
export function replaceLayout(topic: TopicStore, transaction: Transaction, state: TopicState, layout: Layout): void {
  putLayout(topic, transaction, state, layout);
  for (const segmentId of state.layout.segments.keys()) {
    if (!layout.segments.has(segmentId)) deleteSegment(topic, transaction, segmentId);
  }
}

/** Stores a layout and its segments. New segments inherit the dedup windows of their parents, which are locked. */
export function putLayout(
  { keys }: TopicStore,
  transaction: Transaction,
  { generation, consumers, remotes }: Omit<TopicRecord, 'layout'>,
  layout: Layout,
): void {
  const windowOf = (segmentId: number) => DedupWindow.restore(transaction.get(keys.segment(segmentId))?.window);
  for (const { segmentId, parentIds, state } of parentsFirst(layout)) {
    const segment = transaction.get(keys.segment(segmentId)) ?? {
      generation,
      start: 0,
      end: 0,
      sealed: false,
      window: inheritedWindow(parentIds, layout, windowOf).snapshot(),
    };
    transaction.put(keys.segment(segmentId), { ...segment, sealed: segment.sealed || state === 'sealed' });
  }
  transaction.put(keys.topic, { generation, consumers, remotes, layout: formatLayout(layout) });
}

export function deleteSegment({ keys }: TopicStore, transaction: Transaction, segmentId: number): void {
  const key = keys.segment(segmentId);
  transaction.trim(key, transaction.get(key)?.end ?? 0);
  transaction.put(key, undefined);
}

/** A segment has a higher id than its parents. */
export function parentsFirst({ segments }: Layout) {
  return [...segments.values()].sort((a, b) => a.segmentId - b.segmentId);
}
