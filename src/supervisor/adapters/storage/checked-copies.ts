/** Decides which replicated entries may be deleted: those whose copies have outlasted the lag of the remote's replicas. */

import { hasReached } from '../../../modules/entry/index.js';
import {
  type CursorRecord,
  copyPlacesOf,
  hasLasted,
  readFromOf,
  withPossibleTime,
} from '../../core/replication/index.js';
import type { CheckedCopies, LastCopies, SubscriptionRecord } from './format.js';
import { indexIn } from './topic-store.js';

/** A long lag must not cost one mark for each check. */
const MARKS_PER_LAG = 8;

/** A check that has found all copies of a stored cursor. */
export interface Check {
  readonly segmentId: number;
  readonly cursor: CursorRecord;
  /** In milliseconds since the epoch. */
  readonly beganAtMs: number;
}

/** Lets the marks that are older than the lag last, and marks the position of the cursor. */
export function afterCheck(stored: CheckedCopies | undefined, check: Check, lagMs: number): CheckedCopies {
  const { segmentId, cursor, beganAtMs } = check;
  const next = indexIn(segmentId, readFromOf(cursor));
  const restoredAtMs = cursor.stepBack?.atMs;
  const known: CheckedCopies =
    stored !== undefined && stored.restoredAtMs === restoredAtMs ? stored : { lasted: 0, marks: [] };
  // A check vouches for nothing after its cursor.
  const covered = known.marks
    .filter((mark) => mark.next <= next)
    .map((mark) => withPossibleTime(mark, beganAtMs, lagMs));
  const ripe = covered.filter((mark) => hasLasted(mark, beganAtMs, lagMs));
  const lasted = Math.max(Math.min(known.lasted, next), ...ripe.map((mark) => mark.next));
  const marks = covered.filter((mark) => mark.next > lasted);
  if (next > (marks.at(-1)?.next ?? lasted)) {
    const [before, newest] = marks.slice(-2);
    if (before !== undefined && newest !== undefined && newest.sinceMs < before.sinceMs + lagMs / MARKS_PER_LAG)
      marks.pop();
    marks.push({ next, sinceMs: beganAtMs, copies: lastCopiesOf(check) });
  }
  const { copies } = ripe.find((mark) => mark.next === lasted) ?? (known.lasted === lasted ? known : {});
  return { lasted, copies, marks, restoredAtMs };
}

/** Undefined unless the watermarks of these copies alone show that the remote has all entries up to the cursor. */
function lastCopiesOf({ segmentId, cursor }: Check): LastCopies | undefined {
  const { lastCopies = [], floors, renamed, settled, stepBack } = cursor;
  const hasOtherEvidence = floors !== undefined || copyPlacesOf(cursor, true).length > lastCopies.length;
  if (hasOtherEvidence || renamed !== undefined || !hasReached(settled, stepBack?.to)) return undefined;
  const copies = lastCopies.flatMap(
    ({ segmentId: id, createdAtMs, position, range }): LastCopies =>
      range === undefined ? [] : [[id, createdAtMs, indexIn(segmentId, position), range.start, range.end]],
  );
  return copies.length === lastCopies.length ? copies : undefined;
}

/** The index of the first entry of a segment that a remote cluster may still need. `cursors` are those in the storage. */
export function neededFrom(
  subscription: SubscriptionRecord | undefined,
  cursors: ReadonlyMap<number, CursorRecord>,
  segmentId: number,
): number {
  const acknowledged = subscription?.next[segmentId] ?? 0;
  // No replicator has used this subscription, so no check would ever come.
  if (subscription?.checked === undefined && cursors.size === 0) return acknowledged;
  const [checked, cursor] = [subscription?.checked?.[segmentId], cursors.get(segmentId)];
  // A restore leaves the subscription where it was, although the entries before it are being sent again.
  if (delaysAcknowledgements(cursors))
    return Math.min(acknowledged, cursor === undefined ? 0 : indexIn(segmentId, readFromOf(cursor)));
  if (checked === undefined || (cursor !== undefined && cursor.stepBack?.atMs !== checked.restoredAtMs)) return 0;
  return Math.min(acknowledged, checked.lasted);
}

/** True if the latest replicator keeps the entries itself. It does so if a wrapper of the source has left out `checked`. */
function delaysAcknowledgements(cursors: ReadonlyMap<number, CursorRecord>): boolean {
  const ofSegments = [...cursors.values()].filter(({ settled }) => settled !== undefined);
  const latestSession = Math.max(...ofSegments.map(({ session }) => session));
  return ofSegments.some(({ session, kept }) => session === latestSession && kept !== undefined);
}

/** When a check can let further entries of a segment last, or mark them; undefined if no acknowledged entry waits for a check. */
export function checkDueAtMs(
  subscription: SubscriptionRecord | undefined,
  segmentId: number,
  nowMs: number,
  lagMs: number,
): number | undefined {
  const { lasted = 0, marks = [] } = subscription?.checked?.[segmentId] ?? {};
  if (lagMs === 0 || lasted >= (subscription?.next[segmentId] ?? 0)) return undefined;
  return Math.min(nowMs, marks.at(-1)?.sinceMs ?? nowMs) + lagMs;
}
