/** Deletes the entries and the sealed segments that no subscription needs any more. */

import { canPrune, pruneSegment } from '../../../modules/layout/index.js';
import { overlaps } from '../../../modules/ring/index.js';
import { timeOfDay } from '../../../platform/index.js';
import { recordOf } from '../../core/replication/index.js';
import { neededFrom } from './checked-copies.js';
import { cursorsOf, movePrunedCursors } from './cursors.js';
import { awaitsCheck } from './cut-messages.js';
import { parentsFirst, replaceLayout } from './layouts.js';
import type { RecordValues } from './records.js';
import { subscriptionKeys } from './subscription.js';
import type { TopicState, TopicStore } from './topic-store.js';
import { type Trim, trimLogs, updateIf } from './trim.js';

/** Returns the ids of the deleted segments. */
export async function prune(topic: TopicStore, withoutConsumers: boolean): Promise<number[]> {
  const { keys, records } = topic;
  const pruned: number[] = [];
  const finished = new Set<number>();
  for (;;) {
    const state = await topic.state();
    // A topic without a consumer keeps everything, because its first consumer has yet to subscribe.
    if (state.consumers.length === 0 && !withoutConsumers) return pruned;
    // Without any subscription, these entries are the only copies, and no reader has seen them.
    if (state.consumers.length === 0 && state.remotes.length === 0) return pruned;
    // Subscriptions only move forward, so they need no lock. A new one changes the topic, which each transaction checks.
    const cursors = state.remotes.map((remote) => keys.cursors(remote));
    const values = await records.read([
      ...topic.segmentKeys(state.layout),
      ...subscriptionKeys(topic, state),
      ...cursors,
    ]);
    const segmentIds = parentsFirst(state.layout).flatMap(({ segmentId }) =>
      finished.has(segmentId) ? [] : segmentId,
    );
    const trims = trimsOf(topic, state, values, segmentIds);
    if (!(await trimLogs(records, { key: keys.topic, text: state.text }, [...trims.values()]))) continue;
    let outcome: Outcome = 'kept';
    for (const segmentId of segmentIds) {
      outcome = await pruneOne(topic, state, values, segmentId, trims.get(segmentId));
      if (outcome !== 'changed') finished.add(segmentId);
      if (outcome === 'deleted') pruned.push(segmentId);
      if (outcome !== 'kept') break;
    }
    if (outcome !== 'kept') continue;
    if ((await forgetPruned(topic, state, values)) && (await movePrunedCursors(topic, state, values))) return pruned;
  }
}

/** After `changed` and `deleted`, the state of the topic is outdated. */
type Outcome = 'kept' | 'deleted' | 'changed';

/** By segment id: the entries that no subscription needs. */
function trimsOf(
  topic: TopicStore,
  state: TopicState,
  values: RecordValues,
  segmentIds: readonly number[],
): Map<number, Trim> {
  const { keys, settings } = topic;
  const consumers = state.consumers.map((name) => values.get(keys.subscription('consumers', name)));
  const remotes = state.remotes.map((name) => ({
    subscription: values.get(keys.subscription('remotes', name)),
    cursors: cursorsOf(values.get(keys.cursors(name))),
  }));
  const trims = new Map<number, Trim>();
  for (const segmentId of segmentIds) {
    const key = keys.segment(segmentId);
    const stored = values.get(key);
    if (stored === undefined) continue;
    const consumed = consumers.map((subscription) => subscription?.next[segmentId] ?? 0);
    const replicated = remotes.map(({ subscription, cursors }) =>
      settings.maxReplicaLagMs === 0
        ? (subscription?.next[segmentId] ?? 0)
        : neededFrom(subscription, cursors, segmentId),
    );
    const before = Math.max(stored.start, Math.min(stored.end, ...consumed, ...replicated));
    trims.set(segmentId, { key, start: stored.start, before });
  }
  return trims;
}

/** Deletes a segment that has ended, after its entries. */
async function pruneOne(
  topic: TopicStore,
  state: TopicState,
  values: RecordValues,
  segmentId: number,
  trim: Trim | undefined,
): Promise<Outcome> {
  const { keys, records } = topic;
  const [key, basis] = [keys.segment(segmentId), { key: keys.topic, text: state.text }];
  const [stored, segment] = [values.get(key), state.layout.segments.get(segmentId)];
  if (stored === undefined || segment === undefined) return 'kept';
  const isEmpty = trim?.before === stored.end;
  // An acknowledgement of the last entry is not enough for a replicator: it must also have seen that the segment has ended.
  const drained = state.remotes.map(
    (remote) => recordOf(segment, cursorsOf(values.get(keys.cursors(remote))))?.drained,
  );
  if (!canPrune(segment, [stored.sealed, isEmpty, ...drained])) return 'kept';
  const heirs = state.layout.active.filter(({ range }) => overlaps(range, segment.range));
  const windows = heirs.flatMap((heir) => values.get(keys.segment(heir.segmentId))?.window ?? []);
  if (awaitsCheck(segment, stored.window, windows, timeOfDay(records.clock))) return 'kept';
  const outcome = await updateIf(records, basis, [key], (transaction): Outcome => {
    replaceLayout(topic, transaction, state, pruneSegment(state.layout, segmentId));
    return 'deleted';
  });
  return outcome ?? 'changed';
}

/** Removes the positions of deleted segments from the subscriptions. Returns false if the topic has changed. */
async function forgetPruned(topic: TopicStore, state: TopicState, values: RecordValues): Promise<boolean> {
  const isKept = ([segmentId]: readonly [string, number]) => state.layout.segments.has(Number(segmentId));
  for (const key of subscriptionKeys(topic, state)) {
    if (Object.entries(values.get(key)?.next ?? {}).every(isKept)) continue;
    const isDone = await updateIf(topic.records, { key: topic.keys.topic, text: state.text }, [key], (transaction) => {
      const stored = transaction.get(key);
      transaction.put(
        key,
        stored && { ...stored, next: Object.fromEntries(Object.entries(stored.next).filter(isKept)) },
      );
      return true;
    });
    if (!isDone) return false;
  }
  return true;
}
