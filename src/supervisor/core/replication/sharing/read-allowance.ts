/** Fits the reads of one segment into the memory budget. It needs no help from the source. */
import type { StoredEntry } from '../remote-values.js';
import { RECORD_BYTES } from '../segment/reading.js';
import { MemoryAccount, type MemoryBudget } from './memory-budget.js';

/** A read up to this size, and up to this part of the budget, needs no reservation. Each idle segment waits with one. */
const SMALL_READ = { bytes: 64 * 1024, part: 1 / 2_048 };

export class ReadAllowance {
  private readonly account = new MemoryAccount();
  private readonly smallBytes: number;
  /** The size of the last read, and of its average entry. Both include the overhead of the entries. */
  private lastBytes = 0;
  private entryBytes = 2 * RECORD_BYTES;

  constructor(private readonly budget: MemoryBudget) {
    this.smallBytes = Math.min(SMALL_READ.bytes, budget.bytes * SMALL_READ.part);
  }

  get isMoving(): boolean {
    return !this.account.isResting;
  }

  hold(bytes: number, nowMs: number): void {
    this.budget.hold(this.account, bytes, nowMs);
  }

  /** Returns the limits of the next read; undefined if the segment has to settle entries first. Reads grow step by step. */
  next(nowMs: number): { readonly maxEntries: number; readonly maxBytes: number } | undefined {
    const { budget, account } = this;
    const limit = budget.limit(account, nowMs);
    const room = limit - account.held;
    if (account.held > 0 && room <= limit / 8) return undefined;
    const expected = Math.min(room, 2 * this.lastBytes);
    budget.reserve(account, expected, nowMs);
    const bytes = Math.max(expected, Math.min(room, this.smallBytes));
    const maxEntries = Math.max(1, Math.round(bytes / this.entryBytes));
    return { maxEntries, maxBytes: Math.max(1, Math.floor(bytes - maxEntries * RECORD_BYTES)) };
  }

  /** Holds the first `count` entries of a read. The others may not fit any more if the read has outlasted its reservation. */
  admit(entries: readonly StoredEntry[], nowMs: number): { readonly count: number; readonly bytes: number } {
    const { budget, account } = this;
    const room = Math.max(this.smallBytes, Math.max(budget.limit(account, nowMs), account.borrowed) - account.held);
    let count = 0;
    let bytes = 0;
    for (const entry of entries) {
      const more = entry.bytes.length + RECORD_BYTES;
      if (count > 0 && bytes + more > room) break;
      count++;
      bytes += more;
    }
    if (count > 0) this.entryBytes = bytes / count;
    // Without this slack, a source could return one entry at a time for ever, if each is a little larger than the one before.
    this.lastBytes = bytes + this.entryBytes / 2;
    budget.hold(account, account.held + bytes, nowMs);
    budget.reserve(account, 0, nowMs);
    return { count, bytes };
  }

  close(): void {
    this.budget.clear(this.account);
  }
}
