/** Stores the layouts of a topic. One transaction seals, creates and deletes the segments that a new layout changes. */
import { DedupWindow, inheritedWindow } from '../../../modules/dedup-keys/internal.js';
import { checkInteger } from '../../../modules/errors.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import type { AtomicSegmentHost, CommitResult, LayoutStore } from '../../ports/index.js';
import type { Transaction } from './records.js';
import type { TopicState, TopicStore } from './topic-store.js';
import { inheritedIdleTimes, withinBytes } from './window-size.js';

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
      seal: (segmentIds) => seal(topic, segmentIds),
    },
  };
}

/** Seals one segment after the other, so that no transaction competes with the producers of several segments. */
export async function seal({ keys, records }: TopicStore, segmentIds: readonly number[]): Promise<void> {
  for (const key of segmentIds.map((segmentId) => keys.segment(segmentId))) {
    await records.update([key], (transaction) => {
      const segment = transaction.get(key);
      if (segment !== undefined) transaction.put(key, { ...segment, sealed: true });
    });
  }
}

export function commit(topic: TopicStore, expectedEpoch: number, layout: Layout): Promise<CommitResult> {
  const lockedIds = (before: Layout) => [
    ...changedSegments(before, layout).flatMap(({ segmentId, parentIds }) => [segmentId, ...parentIds]),
    ...removedIds(before, layout),
  ];
  return topic.change(
    (state) =>
      state.layout.epoch === expectedEpoch ? lockedIds(state.layout).map((id) => topic.keys.segment(id)) : [],
    (transaction, state) => {
      if (state.layout.epoch !== expectedEpoch) return { type: 'conflict' };
      checkInteger('the epoch of the new layout', layout.epoch, expectedEpoch + 1);
      replaceLayout(topic, transaction, state, layout);
      return { type: 'committed' };
    },
  );
}

/** Needs locks on the topic, on the segments that are created, sealed or removed, and on the parents of the created ones. */
export function replaceLayout(topic: TopicStore, transaction: Transaction, state: TopicState, layout: Layout): void {
  putSegments(topic, transaction, state.generation, layout, changedSegments(state.layout, layout));
  let { prunedEntries } = state;
  for (const key of removedIds(state.layout, layout).map((segmentId) => topic.keys.segment(segmentId))) {
    const { start, end } = transaction.get(key) ?? { start: 0, end: 0 };
    if (start < end) transaction.trim(key, end);
    transaction.put(key, undefined);
    prunedEntries = (prunedEntries ?? 0) + end;
  }
  topic.put(transaction, { ...state, layout, prunedEntries });
}

/** Creates or seals segments. New segments inherit the dedup windows of their parents. */
export function putSegments(
  { keys, records }: TopicStore,
  transaction: Transaction,
  generation: number,
  layout: Layout,
  segments: readonly Segment[],
): void {
  const windowOf = (segmentId: number) => DedupWindow.restore(transaction.get(keys.segment(segmentId))?.window);
  for (const { segmentId, parentIds, state, createdAtMs } of segments) {
    const segment = transaction.get(keys.segment(segmentId)) ?? {
      generation,
      start: 0,
      end: 0,
      sealed: false,
      window: inheritedWindow(parentIds, layout, windowOf).snapshot(),
      idleSinceMs: inheritedIdleTimes(parentIds.flatMap((id) => transaction.get(keys.segment(id)) ?? [])),
      createdAtMs,
    };
    transaction.put(keys.segment(segmentId), { ...segment, sealed: segment.sealed || state === 'sealed' });
  }
  // All these segments share one transaction, of which their windows may take half.
  const windowBytes = Math.min(
    records.limits.windowBytes,
    (records.storage.updateLimits?.maxBytes ?? Infinity) / 2 / segments.length,
  );
  for (const key of segments.map(({ segmentId }) => keys.segment(segmentId))) {
    const segment = transaction.get(key);
    transaction.put(key, segment && { ...segment, window: withinBytes(segment.window, windowBytes) });
  }
}

const changedSegments = (before: Layout, layout: Layout): Segment[] =>
  parentsFirst(layout).filter(({ segmentId, state }) => before.segments.get(segmentId)?.state !== state);

const removedIds = (before: Layout, layout: Layout): number[] =>
  [...before.segments.keys()].filter((segmentId) => !layout.segments.has(segmentId));

/** A segment has a higher id than its parents. */
export function parentsFirst({ segments }: Layout) {
  return [...segments.values()].sort((a, b) => a.segmentId - b.segmentId);
}
