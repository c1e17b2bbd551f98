/**
 * Buffers the source entries from the cursor to the last entry read. The cursor advances only over consecutive settled entries,
 * so an entry that settles out of order stays in the buffer, without its bytes.
 */

import type { SourcePosition } from '../../../../modules/entry/index.js';
import { comparePositions } from '../../../../modules/entry/index.js';
import { show } from '../../../../modules/errors.js';
import type { EntryRecord } from './entry-record.js';

const COMPACT_AT = 4096;

export class EntryWindow {
  private records: EntryRecord[] = [];
  private head = 0;
  private firstIndex = 0;
  /** How many entries still have to be stored on the remote, and their total size in bytes. */
  unsettledEntries = 0;
  unsettledBytes = 0;
  /** The total size of the entries that have left the buffer. */
  passedBytes = 0;

  get size(): number {
    return this.records.length - this.head;
  }

  /** The exclusive end index of the read-ahead buffer. The next entry read from the source gets this index. */
  get end(): number {
    return this.firstIndex + this.size;
  }

  get start(): number {
    return this.firstIndex;
  }

  get last(): EntryRecord | undefined {
    return this.size === 0 ? undefined : this.records[this.records.length - 1];
  }

  /** Returns a buffered entry. The index is not bounds-checked, and must satisfy `start <= index < end`. */
  at(index: number): EntryRecord {
    return this.records[this.head + index - this.firstIndex] as EntryRecord;
  }

  /** Appends an entry. Throws unless its position is after the last one, because the cursor could then pass an unsent entry. */
  add(position: SourcePosition, bytes: Uint8Array): EntryRecord {
    const { last } = this;
    if (last !== undefined && comparePositions(position, last.position) <= 0) {
      throw new Error(`the source has returned ${show(position)} after ${show(last.position)}: positions must ascend`);
    }
    const record: EntryRecord = {
      index: this.end,
      position,
      length: bytes.length,
      publishTimeMs: undefined,
      bytes,
      entry: undefined,
      needsPlan: true,
      sends: [],
      done: undefined,
      settled: false,
      held: undefined,
      reportedHold: undefined,
      rebatched: false,
      repeated: undefined,
      message: undefined,
      isAlone: false,
    };
    this.records.push(record);
    this.count(record, 1);
    return record;
  }

  settle(record: EntryRecord): void {
    if (!record.message?.stored.has(record)) this.count(record, -1);
    record.settled = true;
    record.needsPlan = false;
    record.bytes = undefined;
    record.entry = undefined;
    record.done = undefined;
    record.message = undefined;
  }

  /** Adds an entry to the totals of unsettled entries and bytes (`sign` 1), or subtracts it (-1). */
  count(record: EntryRecord, sign: 1 | -1): void {
    this.unsettledEntries += sign;
    this.unsettledBytes += sign * record.length;
  }

  /** Removes the leading run of settled entries. Returns the last entry removed, if any. */
  trim(passed?: (position: SourcePosition, record: EntryRecord) => void): EntryRecord | undefined {
    let last: EntryRecord | undefined;
    while (this.head < this.records.length && this.records[this.head]?.settled) {
      last = this.records[this.head] as EntryRecord;
      passed?.(last.position, last);
      this.passedBytes += last.length;
      this.head++;
      this.firstIndex++;
    }
    if (this.head === this.records.length) {
      this.records.length = 0;
      this.head = 0;
    } else if (this.head >= COMPACT_AT && this.head * 2 >= this.records.length) {
      this.records = this.records.slice(this.head);
      this.head = 0;
    }
    return last;
  }
}
