/** Deletes the entries and the sealed segments that no subscription needs any more. */
import { type Layout, pruneSegment } from '../../core/layout/index.js';
import { canPrune, recordOf } from '../../core/replication/index.js';
import type { Key, SubscriptionRecord, TopicRecord } from './format.js';
import { parentsFirst, replaceLayout } from './layouts.js';
import type { Transaction } from './records.js';
import { cursorsOf } from './source.js';
import type { TopicState, TopicStore } from './topic-store.js';

/** Returns the ids of the deleted segments. */
export function prune(topic: TopicStore): Promise<number[]> {
  const { keys } = topic;
  return topic.change(
    (state) => [
      ...topic.segmentKeys(state.layout),
      ...subscriptionKeys(topic, state),
      ...state.remotes.map((remote) => keys.cursors(remote)),
    ],
    (transaction, state) => pruneLocked(topic, transaction, state),
  );
}

function pruneLocked(topic: TopicStore, transaction: Transaction, state: TopicState): number[] {
  const { keys } = topic;
  // A topic without a consumer keeps everything, because its first consumer has yet to subscribe.
  if (state.consumers.length === 0) return [];
  const subscriptions = subscriptionKeys(topic, state).map((key) => ({ key, next: transaction.get(key)?.next ?? {} }));
  const cursors = state.remotes.map((remote) => cursorsOf(transaction.get(keys.cursors(remote))));
  const pruned: number[] = [];
  let layout: Layout = state.layout;
  for (const { segmentId } of parentsFirst(state.layout)) {
    const stored = topic.segmentIn(transaction, segmentId, state.generation);
    const needed = Math.min(stored.end, ...subscriptions.map(({ next }) => next[segmentId] ?? 0));
    const segment = layout.segments.get(segmentId);
    // An acknowledgement of the last entry is not enough for a replicator: it must also have seen that the segment has ended.
    const drained = cursors.map((records) => segment && recordOf(segment, records)?.drained);
    if (segment && canPrune(segment, [Math.max(needed, stored.start) === stored.end, ...drained])) {
      layout = pruneSegment(layout, segmentId);
      pruned.push(segmentId);
    } else if (needed > stored.start) {
      transaction.trim(keys.segment(segmentId), needed);
      transaction.put(keys.segment(segmentId), { ...stored, start: needed });
    }
  }
  if (pruned.length > 0) replaceLayout(topic, transaction, state, layout);
  for (const { key, next } of subscriptions) {
    const kept = Object.entries(next).filter(([segmentId]) => layout.segments.has(Number(segmentId)));
    transaction.put(key, { generation: state.generation, next: Object.fromEntries(kept) });
  }
  return pruned;
}

export function subscriptionKeys({ keys }: TopicStore, record: TopicRecord): Key<SubscriptionRecord>[] {
  return (['consumers', 'remotes'] as const).flatMap((kind) =>
    record[kind].map((name) => keys.subscription(kind, name)),
  );
}
