/**
 * Recognises that a subscription was deleted. A restored or recreated topic can lack it too, and its mirror then has the only backlog
 * that is left. Both of those begin a new ledger in each partition.
 */
import { type ClassicSide, keepsLedgers } from './twins.js';

/** One partition of the active cluster. */
export interface PartitionReading extends ClassicSide {
  readonly hasSubscription: boolean;
  readonly createdAtMs: number;
  /** The id of the newest ledger, and when it was begun. Undefined if the broker does not say that. */
  readonly newestLedger: string | undefined;
}

export type TopicReading = ReadonlyMap<number, PartitionReading>;

/** `unexplained`: the subscription is missing, but nothing proves that it was deleted. */
export type OriginalState =
  | { readonly state: 'present'; readonly last: TopicReading }
  | { readonly state: 'deleted'; readonly last: TopicReading; readonly sinceMs: number }
  | { readonly state: 'unexplained' };

export const UNEXPLAINED: OriginalState = { state: 'unexplained' };

/** After a deletion by mistake, the alert comes first, and an operator can save the backlog. The advice names this time. */
const DELETION_DELAY_MS = 3_600_000;

/** `now` must have all partitions. */
export function nextOriginal(before: OriginalState, now: TopicReading, nowMs: number): OriginalState {
  if ([...now.values()].some(({ hasSubscription }) => hasSubscription)) return { state: 'present', last: now };
  if (before.state === 'unexplained' || !isSameTopic(before.last, now)) return UNEXPLAINED;
  if (before.state === 'deleted') return { ...before, last: now };
  const keepsLedger = [...before.last].some(
    ([id, { newestLedger }]) => newestLedger !== undefined && newestLedger === now.get(id)?.newestLedger,
  );
  return keepsLedger ? { state: 'deleted', last: now, sinceMs: nowMs } : UNEXPLAINED;
}

export function isDeletionDue(original: OriginalState, nowMs: number): boolean {
  return original.state === 'deleted' && nowMs - original.sinceMs >= DELETION_DELAY_MS;
}

function isSameTopic(before: TopicReading, now: TopicReading): boolean {
  return [...before].every(([id, earlier]) => {
    const later = now.get(id);
    return later?.createdAtMs === earlier.createdAtMs && keepsLedgers(earlier, later);
  });
}
