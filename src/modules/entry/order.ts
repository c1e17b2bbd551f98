/**
 * Orders positions in a source segment numerically by ledger id, entry id and part number. A position without a part number
 * stands for the whole batch, and compares equal to the batch's last part.
 */
import { RING_END } from '../ring/index.js';
import { checkPosition, LAST_ID, type SourcePosition } from './position.js';

/** A position in a segment. `end` is after the last entry of a sealed segment, and undefined is before the first entry. */
export type SegmentPlace = SourcePosition | 'end' | undefined;

/** No entry is before this position. A reader that starts here gets the whole segment. */
export const FIRST_POSITION: SourcePosition = { ledgerId: 0n, entryId: 0n };

/**
 * -1 if `a` comes before `b`, 0 if they are equal, 1 if `a` comes after `b`. Throws `invalidPosition` if an id is no bigint.
 *
 * @example
 * ```ts
 * comparePositions({ ledgerId: 7n, entryId: 9n }, { ledgerId: 7n, entryId: 10n }); // -1
 * ```
 */
export function comparePositions(a: SourcePosition, b: SourcePosition): -1 | 0 | 1 {
  if (typeof a?.ledgerId !== 'bigint' || typeof a.entryId !== 'bigint') checkPosition(a);
  if (typeof b?.ledgerId !== 'bigint' || typeof b.entryId !== 'bigint') checkPosition(b);
  if (a.ledgerId !== b.ledgerId) return a.ledgerId < b.ledgerId ? -1 : 1;
  if (a.entryId !== b.entryId) return a.entryId < b.entryId ? -1 : 1;
  const partA = a.part ?? RING_END;
  const partB = b.part ?? RING_END;
  if (typeof partA !== 'number') checkPosition(a);
  if (typeof partB !== 'number') checkPosition(b);
  return partA === partB ? 0 : partA < partB ? -1 : 1;
}

/** True if `place` is at or after `other`. */
export function hasReached(place: SegmentPlace, other: SegmentPlace): boolean {
  if (other === undefined || place === 'end') return true;
  return place !== undefined && other !== 'end' && comparePositions(place, other) >= 0;
}

export function isAfter(place: SegmentPlace, other: SegmentPlace): boolean {
  return !hasReached(other, place);
}

export function later<Place extends SegmentPlace>(a: Place, b: Place): Place {
  return isAfter(a, b) ? a : b;
}

export function earliest<Place extends SegmentPlace>(a: Place, b: Place): Place {
  return isAfter(a, b) ? b : a;
}

/** True if both positions belong to the same source entry, even if to different parts of it. */
export function isSameEntry(a: SourcePosition, b: SourcePosition): boolean {
  return a.entryId === b.entryId && a.ledgerId === b.ledgerId;
}

/** The lowest of the given positions. Undefined if one of them is undefined. */
export function lowestPosition(positions: readonly (SourcePosition | undefined)[]): SourcePosition | undefined {
  return positions.reduce(earliest, positions[0]);
}

/** The highest position that an entry before this one can have. */
export function positionBefore({ ledgerId, entryId }: SourcePosition): SourcePosition | undefined {
  if (entryId > 0n) return { ledgerId, entryId: entryId - 1n };
  return ledgerId > 0n ? { ledgerId: ledgerId - 1n, entryId: LAST_ID } : undefined;
}
