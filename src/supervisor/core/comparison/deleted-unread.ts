/**
 * Finds entries that the source has deleted before the audit has compared them. Ledger ids are not consecutive, so a healthy topic
 * also has a hole between the audit's place and its oldest entry, after each change of ledger. A hole counts only with a sign that it
 * had an entry.
 */
import {
  earliest,
  hasReached,
  isAfter,
  LAST_ID,
  type SegmentPlace,
  type SourcePosition,
} from '../../../modules/entry/index.js';
import { type CursorRecord, OWED_LEDGERS, owedIn } from '../replication/index.js';
import type { ComparedSpan } from './copy-marks.js';

/** The positions after the audit's place in one segment that the source no longer stores. */
export interface Hole {
  readonly after: SegmentPlace;
  readonly deletedUpTo: SegmentPlace;
}

export interface HoleSigns {
  /** Places that the source has reported as the end of a ledger or of the segment, now or to an earlier comparison. */
  readonly ends: readonly SegmentPlace[];
  /** Where the audit's subscription stands. */
  readonly keptAfter: SegmentPlace;
  /** The entries that this comparison has read before the source deleted them. */
  readonly compared: readonly ComparedSpan[];
}

export function hadEntries(hole: Hole, { ends, keptAfter, compared }: HoleSigns): boolean {
  // A broker moves a subscription only to the start of a ledger, unless it drops the backlog.
  const wasMoved = isEntry(keptAfter) && isAfter(keptAfter, hole.after);
  return wasMoved || ends.some((end) => isUnreadIn(hole, end, compared));
}

/** Decides from the cursor of isthmus's replicator whether a hole had entries that the destination should have. */
export function owedInHole(
  hole: Hole,
  cursor: CursorRecord | undefined,
  compared: readonly ComparedSpan[],
): 'some' | 'none' | 'unknown' {
  // The cursor of a pruned segment is removed.
  if (cursor === undefined) return hole.deletedUpTo === 'end' ? 'unknown' : 'none';
  const { after, last } = owedIn(cursor);
  if (last.some((end) => isUnreadIn(hole, end, compared))) return 'some';
  // Once the list is full, `after` is the last entry of the ledger that has left it.
  if (last.length === OWED_LEDGERS && isUnreadIn(hole, after, compared)) return 'some';
  if (isAfter(after, hole.after)) return 'unknown';
  const isInLedger = (end: SourcePosition) =>
    isAfter(end, hole.after) && hasReached(hole.deletedUpTo, { ...end, entryId: 0n });
  return last.some(isInLedger) || isAfter(cursor.incompleteUpTo, hole.after) ? 'unknown' : 'none';
}

export function isUnreadIn({ after, deletedUpTo }: Hole, place: SegmentPlace, compared: readonly ComparedSpan[]) {
  if (!isEntry(place) || hasReached(after, place) || isAfter(place, deletedUpTo)) return false;
  return !compared.some(({ first, last }) => hasReached(place, first) && hasReached(last, place));
}

/** `ledgers` has the last entry of each stored ledger, and `floor` is the place before the newest ledger. */
export function deletedBefore(ledgers: readonly SourcePosition[], floor: SegmentPlace): SegmentPlace {
  const [oldest] = ledgers;
  if (oldest === undefined) return floor;
  return oldest.ledgerId === 0n ? undefined : { ledgerId: oldest.ledgerId - 1n, entryId: LAST_ID };
}

/** The source deletes its oldest ledger first, so the first known entry after `reached` shows each later deletion. */
export function firstWaiting(reached: SegmentPlace, ends: readonly SegmentPlace[]): SourcePosition | undefined {
  const waiting = ends.filter(isEntry).filter((end) => isAfter(end, reached));
  return waiting.length === 0 ? undefined : waiting.reduce((first, end) => earliest(first, end) ?? first);
}

function isEntry(place: SegmentPlace): place is SourcePosition {
  return typeof place === 'object' && place.entryId !== LAST_ID;
}
