/**
 * A broker keeps no record of a deleted ledger. So the cursor notes which ledgers had entries for the remote, and a comparison can
 * detect that the source has deleted those entries.
 */
import { hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import type { CursorRecord, OwedEntries } from './cursor-record.js';

/** A cursor notes this many ledgers. By default, a broker writes to a ledger for at least ten minutes. */
export const OWED_LEDGERS = 4;

/** A record without the field, or one that was moved back, says nothing about the entries up to its cursor. */
export function owedIn({ owed, settled }: Pick<CursorRecord, 'owed' | 'settled'>): OwedEntries {
  if (owed !== undefined && hasReached(settled, owed.last.at(-1) ?? owed.after)) return owed;
  return { ...(settled && { after: settled }), last: [] };
}

export class OwedLedgers {
  private after: SourcePosition | undefined;
  private readonly last: SourcePosition[];

  constructor(record: Pick<CursorRecord, 'owed' | 'settled'> = {}) {
    const { after, last } = owedIn(record);
    this.after = after;
    this.last = [...last];
  }

  get current(): OwedEntries {
    return { ...(this.after && { after: this.after }), last: [...this.last] };
  }

  /** Add the entries in stored order. */
  add(position: SourcePosition): void {
    const { last } = this;
    if (last.at(-1)?.ledgerId === position.ledgerId) last[last.length - 1] = position;
    else if (last.push(position) > OWED_LEDGERS) this.after = last.shift();
  }
}
