/** Converts positions. Brokers also use an entry id of -1, which is before the first entry of a ledger. */
import { FIRST_POSITION, LAST_ID, type SourcePosition } from '../../../modules/entry/index.js';
import type { EntryPosition } from '../protocol/index.js';

/** The start position of a reader at the end of a segment. */
export const LATEST: EntryPosition = { ledgerId: LAST_ID, entryId: LAST_ID };

/** Returns the position of an entry; undefined if the entry id is -1, which is before the first entry of a ledger. */
export function entryAt(position: EntryPosition | undefined): SourcePosition | undefined {
  if (position === undefined || position.entryId < 0n) return undefined;
  return { ledgerId: position.ledgerId, entryId: position.entryId };
}

/** Converts a position before the first entry of a ledger into the highest possible position of the previous ledger. */
export function boundAt(position: EntryPosition | undefined): SourcePosition | undefined {
  if (position === undefined || position.entryId >= 0n) return entryAt(position);
  return position.ledgerId > 0n ? { ledgerId: position.ledgerId - 1n, entryId: LAST_ID } : undefined;
}

/** True if no entry can be between two positions. */
export function isNext(before: SourcePosition | undefined, { ledgerId, entryId }: SourcePosition): boolean {
  if (before?.entryId === LAST_ID) return ledgerId === before.ledgerId + 1n && entryId === 0n;
  return ledgerId === before?.ledgerId && entryId === before.entryId + 1n;
}

/** Returns where a reader must start to resume after a position. The start is inclusive, so one entry may be redelivered. */
export function readerStart(after: SourcePosition | undefined): EntryPosition {
  if (after === undefined) return FIRST_POSITION;
  const { ledgerId, entryId } = after;
  return entryId === LAST_ID ? { ledgerId: ledgerId + 1n, entryId: 0n } : { ledgerId, entryId };
}
