/** Decides when the reader of a feed must be replaced. The deletion of a ledger moves a reader without any message. */

import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import type { EntryPosition } from '../protocol/index.js';

export class ReaderDoubts {
  /** True until the reader has returned an entry. */
  isNew = false;
  /** True if the reader may have missed entries, and has to be replaced. */
  isMoved = false;
  /** The last entry of the segment when the reader was opened. */
  lastAtStart: SourcePosition | undefined;
  /** The entries that used up the flow permits. The reader may have waited long after them. */
  readonly fullAt = new WeakSet<SourcePosition>();
  /** The latest new reader that was replaced, and how far it had come without an entry. */
  private doubted: { readonly reader: object | undefined; readonly upTo: EntryPosition } | undefined;

  opened(): void {
    this.isNew = true;
    this.isMoved = false;
  }

  returnedEntries(): void {
    this.isNew = false;
    this.doubted = undefined;
  }

  /** Call this when the feed goes back. The earlier readers have shown nothing about that range. */
  forget(): void {
    this.doubted = undefined;
  }

  wasFull(position: SourcePosition | undefined): boolean {
    return position !== undefined && this.fullAt.has(position);
  }

  /** True if the reader did not wait at the end of the segment after this position. */
  wasBehind(position: SourcePosition | undefined): boolean {
    return this.wasFull(position) || isAfter(this.lastAtStart, position);
  }

  /**
   * Returns true if a reader that has come to a position without an entry must be replaced. A deletion can move even a reader that
   * has just been opened. So a new reader is believed only if the new reader before it has come at least as far.
   */
  distrust(reader: object | undefined, upTo: EntryPosition): boolean {
    const { doubted, isNew } = this;
    if (isNew && doubted && doubted.reader !== reader && !isAfter(upTo, doubted.upTo)) return false;
    this.doubted = isNew ? { reader, upTo } : undefined;
    this.isMoved = true;
    return true;
  }
}
