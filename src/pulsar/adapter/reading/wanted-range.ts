/** Keeps a reader from fetching entries outside a range, because each of them can cross a link between regions. */
import { countMessages, hasReached, LAST_ID, type SourcePosition } from '../../../modules/entry/index.js';

/** By default, a broker sends a whole entry for each permit, and up to this many at once. */
const DISPATCH_ENTRIES = 100;

export class WantedRange {
  private entries = 0;
  private messages = 0;

  constructor(private readonly last: SourcePosition) {}

  /** Where a reader starts without getting the entry at `after`; undefined unless the range shows that the next position is in use. */
  startAfter(after: SourcePosition | undefined): SourcePosition | undefined {
    const { ledgerId, entryId } = this.last;
    const isWithin = after?.ledgerId === ledgerId && after.entryId < entryId && entryId !== LAST_ID;
    return isWithin ? { ledgerId, entryId: after.entryId + 1n } : undefined;
  }

  received(bytes: Uint8Array): void {
    this.entries++;
    this.messages += countMessages(bytes);
  }

  /** The most flow permits that are of use after the newest received entry. Undefined if the rest cannot be counted. */
  permitsAfter(newest: SourcePosition | undefined): number | undefined {
    const { last } = this;
    if (hasReached(newest, last)) return 0;
    if (last.entryId === LAST_ID) return undefined;
    // Of an earlier ledger, no entry may be left. So the first permits are only for the last one.
    const isInLedger = newest?.ledgerId === last.ledgerId;
    if (!isInLedger && this.entries > 1) return undefined;
    const left = Number(last.entryId - (isInLedger ? newest.entryId : -1n));
    const beforeLastDispatch = Math.max(0, left - DISPATCH_ENTRIES);
    return Math.min(left, DISPATCH_ENTRIES) + Math.floor((beforeLastDispatch * this.messages) / (this.entries || 1));
  }
}
