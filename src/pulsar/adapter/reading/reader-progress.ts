/** Asks the broker how far a reader has come. The received entries do not show that, because markers are never delivered. */
import { isAfter, LAST_ID, type SourcePosition } from '../../../modules/entry/index.js';
import { type EntryPosition, reasonOf } from '../protocol/index.js';
import type { BufferedReader } from './buffered-reader.js';
import type { FeedOptions } from './feed-types.js';
import { boundAt, entryAt } from './positions.js';
import { lastOfLedger } from './probes.js';

export class ReaderProgress {
  constructor(
    private readonly options: FeedOptions,
    private readonly reader: BufferedReader,
  ) {}

  /** Returns the position up to which the reader has passed all entries; undefined if the broker does not report it. */
  async cursor(): Promise<EntryPosition | undefined> {
    this.reader.acks.flush();
    const answer = await this.reader.consumer?.lastMessageId();
    return answer?.type === 'answered' ? answer.markDelete : undefined;
  }

  /** `reached`: the reader has acknowledged all entries up to this position. The broker acknowledges markers automatically. */
  async stateAt(position: SourcePosition): Promise<'reached' | 'heldBack' | 'due'> {
    this.reader.acks.flush();
    const answer = await this.reader.consumer?.lastMessageId();
    if (answer === undefined) return 'due';
    if (answer.type !== 'answered')
      throw new Error(this.reader.failure ?? `reading ${this.options.topic}: ${reasonOf(answer)}`);
    if (await this.covers(answer.markDelete, position)) return 'reached';
    return isAfter(entryAt(answer.last), this.reader.newest) ? 'due' : 'heldBack';
  }

  /**
   * True if a reader at `cursor` has passed all entries up to a position. A segment that was sealed after an unload ends with an
   * empty ledger, which no reader enters. So the end of a ledger counts as reached at the last entry before it.
   */
  async covers(cursor: EntryPosition | undefined, position: SourcePosition): Promise<boolean> {
    if (!isAfter(position, cursor)) return true;
    const bound = boundAt(position);
    if (bound?.entryId !== LAST_ID || !this.reader.buffer.isEmpty || entryAt(cursor) === undefined) return false;
    const last = await lastOfLedger(this.options, bound.ledgerId);
    return last !== undefined && !isAfter(last, cursor);
  }
}
