/**
 * Decides whether the cursors prove that the destination never had the copy of an entry. `incompleteUpTo` alone does not: it names
 * the last entry that may be missing, and most entries before that one can have been sent.
 */
import { hasReached, isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';
import { isLegacy } from '../../../modules/layout/index.js';
import { type CursorRecord, MAX_SESSION_STEP, owedIn, recordOf, resetSessionOf } from '../replication/index.js';
import type { KeptSegment, Original } from './retention.js';

export interface SendingFacts {
  readonly cursors: ReadonlyMap<number, CursorRecord>;
  readonly destination: readonly KeptSegment[];
  readonly isMove: boolean;
}

/** True for an entry from before a start at the end, or from before the destination was created again. */
export function wasNeverSent(
  { segment, publishedAtMs }: Original,
  position: SourcePosition,
  { cursors, destination, isMove }: SendingFacts,
): boolean {
  const cursor = recordOf(segment, cursors);
  const { incompleteUpTo, losses = [] } = cursor ?? {};
  if (cursor === undefined || incompleteUpTo === undefined || !hasReached(incompleteUpTo, position)) return false;
  // Before Pulsar's `migrate`, its own replicator has sent the entries of a legacy segment.
  if (isLegacy(segment) && !isMove) return false;
  if (losses.some(({ to }) => hasReached(to ?? 'end', incompleteUpTo))) return false;
  const { after: beganAfter } = owedIn(cursor);
  // A reset forgets what was sent.
  if (hasReached(beganAfter, incompleteUpTo) && resetSessionOf(cursors) > MAX_SESSION_STEP) return false;
  if (beganAfter !== undefined && isSameEntry(beganAfter, incompleteUpTo)) return true;
  // The first pass of a comparison knows only the second, and both passes must agree.
  const secondMs = Math.floor(publishedAtMs / 1_000) * 1_000;
  return destination.some((kept) => kept.segment.createdAtEpoch === 0 && secondMs <= kept.segment.createdAtMs);
}
