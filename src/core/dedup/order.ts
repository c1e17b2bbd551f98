/**
 * Orders positions in a source segment numerically by ledger id, entry id and part number. A position without a part number
 * stands for the whole batch, and compares equal to the batch's last part.
 */
import { checkPosition, type SourcePosition } from '../entry/index.js';
import { RING_END } from '../ring/index.js';

/** -1 if `a` comes before `b`, 0 if they are equal, 1 if `a` comes after `b`. Throws `invalidPosition` if an id is no bigint. */
export function comparePositions(a: SourcePosition, b: SourcePosition): -1 | 0 | 1 {
  if (typeof a.ledgerId !== 'bigint' || typeof a.entryId !== 'bigint') checkPosition(a);
  if (typeof b.ledgerId !== 'bigint' || typeof b.entryId !== 'bigint') checkPosition(b);
  if (a.ledgerId !== b.ledgerId) return a.ledgerId < b.ledgerId ? -1 : 1;
  if (a.entryId !== b.entryId) return a.entryId < b.entryId ? -1 : 1;
  const partA = a.part ?? RING_END;
  const partB = b.part ?? RING_END;
  return partA === partB ? 0 : partA < partB ? -1 : 1;
}

/** True if both positions belong to the same source entry, even if to different parts of it. */
export function isSameEntry(a: SourcePosition, b: SourcePosition): boolean {
  return a.entryId === b.entryId && a.ledgerId === b.ledgerId;
}

/** The lowest of the given positions. Undefined if one of them is undefined. */
export function lowestPosition(positions: readonly (SourcePosition | undefined)[]): SourcePosition | undefined {
  let lowest: SourcePosition | undefined;
  for (const position of positions) {
    if (position === undefined) return undefined;
    if (lowest === undefined || comparePositions(position, lowest) < 0) lowest = position;
  }
  return lowest;
}
