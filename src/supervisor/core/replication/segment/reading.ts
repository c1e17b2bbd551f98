/**
 * Decides which entries to read next from the source, and how many at once. There is only one read at a time. Entries that were
 * read before and are needed again come first.
 */
import { comparePositions, hasReached, isSameEntry, type SourcePosition } from '../../../../modules/entry/index.js';
import type { StoredEntry } from '../remote-values.js';
import type { EntryRecord } from './entry-record.js';
import type { EntryWindow } from './entry-window.js';
import type { ResolvedOptions, SegmentEffect, SegmentEvent } from './segment-events.js';

type ReadingOptions = Pick<ResolvedOptions, 'windowBytes' | 'maxReadEntries' | 'maxSpanEntries'>;

type ReadRequest = Omit<Extract<SegmentEffect, { type: 'read' }>, 'type'>;

/** The estimated memory overhead per buffered entry, in bytes. */
export const RECORD_BYTES = 1_024;
/** The lower bound of the adaptive read-ahead limit, in bytes. It absorbs short stalls of either cluster. */
const LEAST_WINDOW_BYTES = 8 * 1024 * 1024;

export class Reading {
  /** True if the source segment is sealed and all its entries were read. */
  ended = false;
  retryAtMs: number | undefined;
  retryReason: string | undefined;
  private nextId = 1;
  private out: { readonly readId: number; readonly from: number | undefined } | undefined;
  /** The first entry to re-read from the source: its index in the read-ahead buffer, and the position of its predecessor. */
  private wanted: { readonly index: number; readonly after: SourcePosition | undefined } | undefined;
  private failures = 0;
  /** After a deferred read, new entries are read again when no more than these bytes are in use. */
  private resumeAtBytes: number | undefined;
  /** The current read-ahead limit in bytes, including the memory overhead of each entry. */
  private limitBytes: number;
  /** The latency measurement in progress: the time from reading a group of entries until all of them are settled. */
  private roundTrip: { readonly end: number; readonly bytes: number; readonly sinceMs: number } | undefined;
  private measuredEnd = 0;
  /** The shortest round-trip time measured since the replicator was last idle. */
  private shortestMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly window: EntryWindow,
    private readonly options: ReadingOptions,
  ) {
    this.limitBytes = Math.min(LEAST_WINDOW_BYTES, options.windowBytes);
  }

  get wantsAgain(): boolean {
    return this.wanted !== undefined;
  }

  /** True while a read of new entries is outstanding. */
  get awaitsNew(): boolean {
    return this.out !== undefined && this.out.from === undefined;
  }

  get isDeferred(): boolean {
    return this.resumeAtBytes !== undefined;
  }

  want(index: number, after: SourcePosition | undefined): void {
    if (this.wanted?.index === index) return;
    this.wanted = { index, after };
    // A pending read for new entries may block for a long time. Abandon it, so that the re-read can start now.
    if (this.out?.from === undefined) this.out = undefined;
  }

  /** Returns the next read request for the source segment, or undefined if none is due. See `Cursor.readFrom`. */
  next(readFrom: SourcePosition | undefined, nowMs: number): ReadRequest | undefined {
    this.measure(nowMs);
    if (this.out !== undefined || (this.retryAtMs !== undefined && this.retryAtMs > nowMs)) return undefined;
    const { wanted, window, limitBytes } = this;
    const { windowBytes, maxReadEntries, maxSpanEntries } = this.options;
    this.retryAtMs = undefined;
    if (wanted !== undefined) {
      return this.issue(wanted.index, wanted.after, Math.min(maxReadEntries, window.end - wanted.index), windowBytes);
    }
    if (this.ended || this.usedBytes > (this.resumeAtBytes ?? Number.POSITIVE_INFINITY)) return undefined;
    this.resumeAtBytes = undefined;
    const bytes = limitBytes - this.usedBytes;
    // Small reads cost as much as large ones, so wait until an eighth of the read-ahead buffer is free.
    if (bytes < limitBytes / 8 && window.unsettledEntries > 0) return undefined;
    const fitting = Math.max(1, Math.floor(bytes / RECORD_BYTES));
    const room = Math.min(maxReadEntries, maxSpanEntries - window.size, fitting);
    const last = window.last?.position;
    return room < 1 ? undefined : this.issue(undefined, hasReached(last, readFrom) ? last : readFrom, room, bytes);
  }

  /** True if this read is outstanding, and asks for entries that were never read. */
  isForNew(readId: number): boolean {
    return this.out?.readId === readId && this.out.from === undefined;
  }

  get usedBytes(): number {
    return this.window.unsettledBytes + this.window.unsettledEntries * RECORD_BYTES;
  }

  /**
   * Sets the read-ahead limit to twice the bytes that the remote stores per round trip. A higher limit would waste memory, and a
   * lower one would leave the connection idle.
   */
  private measure(nowMs: number): void {
    const { window, roundTrip } = this;
    if (roundTrip !== undefined && window.start >= roundTrip.end) {
      const ms = Math.max(1, nowMs - roundTrip.sinceMs);
      this.shortestMs = Math.min(this.shortestMs, ms);
      const wanted = Math.max(LEAST_WINDOW_BYTES, (2 * roundTrip.bytes * this.shortestMs) / ms);
      this.limitBytes = Math.min(wanted, this.options.windowBytes);
      this.roundTrip = undefined;
    }
    if (window.size === 0) this.shortestMs = Number.POSITIVE_INFINITY;
    const hasNew = window.end > this.measuredEnd;
    this.measuredEnd = window.end;
    if (hasNew) this.roundTrip ??= { end: window.end, bytes: this.usedBytes, sinceMs: nowMs };
  }

  private issue(
    from: number | undefined,
    after: SourcePosition | undefined,
    entries: number,
    maxBytes: number,
  ): ReadRequest {
    const readId = this.nextId++;
    this.out = { readId, from };
    return { readId, after, maxEntries: entries, maxBytes };
  }

  /**
   * Handles the result of reading the source segment, and returns the newly read entries. Ignores results of abandoned reads. If
   * a re-read shows that the source has deleted an entry, reports that entry to the `lose` callback.
   */
  arrived(
    { readId, entries, ended, gap }: Extract<SegmentEvent, { type: 'read' }>,
    retryAt: (failures: number) => number,
    lose: (record: EntryRecord) => void,
  ): readonly StoredEntry[] {
    if (this.out?.readId !== readId) return [];
    const { from } = this.out;
    this.out = undefined;
    this.retryReason = undefined;
    if (from !== undefined) {
      this.wanted = undefined;
      if (from < this.window.start || this.restore(from, entries)) return [];
      const gone = this.goneFrom(from, entries[0]?.position, ended, gap?.upTo);
      for (const record of gone) lose(record);
      if (gone.length > 0) return [];
      if (gap !== undefined) {
        this.wanted = { index: from, after: gap.upTo };
        return [];
      }
      this.retryReason = 'the source no longer returns an entry that it returned before';
      this.retryAtMs = retryAt(this.failures++);
      return [];
    }
    this.failures = 0;
    this.ended = ended;
    return entries;
  }

  private restore(from: number, entries: readonly StoredEntry[]): boolean {
    const { window } = this;
    let index = from;
    for (const { position, bytes } of entries) {
      while (index < window.end && !isSameEntry(window.at(index).position, position)) index++;
      if (index === window.end) break;
      const record = window.at(index);
      if (record.needsPlan) record.bytes ??= bytes;
    }
    return window.at(from).bytes !== undefined || !window.at(from).needsPlan;
  }

  private goneFrom(
    from: number,
    next: SourcePosition | undefined,
    ended: boolean,
    deletedUpTo: SourcePosition | undefined,
  ): EntryRecord[] {
    const gone: EntryRecord[] = [];
    for (let index = from; index < this.window.end; index++) {
      const record = this.window.at(index);
      const isBefore = next === undefined ? ended : comparePositions(record.position, next) < 0;
      if (!isBefore && !hasReached(deletedUpTo, record.position)) break;
      if (record.needsPlan && record.bytes === undefined) gone.push(record);
    }
    return gone;
  }

  deferred(readId: number): void {
    if (!this.isForNew(readId)) return;
    this.out = undefined;
    this.resumeAtBytes = (this.usedBytes * 7) / 8;
  }

  failed(readId: number, reason: string, retryAt: (failures: number) => number): void {
    if (this.out?.readId !== readId) return;
    this.out = undefined;
    this.retryReason = reason;
    this.retryAtMs = retryAt(this.failures++);
  }
}
