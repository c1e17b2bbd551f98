/**
 * Reads the entries of one segment from any position. This file decides what a read returns next: entries, a gap or the end. It
 * opens another Pulsar reader whenever the present one has failed, is at the wrong position, or may have missed entries.
 */

import { backoffMs } from '../../../modules/backoff.js';
import { isAfter, isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';
import {
  Notifier,
  onNextTurn,
  orAborted,
  Sequence,
  sharedAbortController,
  timeOfDay,
  withSignals,
} from '../../../platform/index.js';
import { firstEntries, publishTimeOf, type SourceGap } from '../../../supervisor/core/replication/index.js';
import type { EntryRead, StoredEntry } from '../../../supervisor/ports/index.js';
import { type Consumer, type EntryPosition, reasonOf } from '../protocol/index.js';
import { judgeBoundedRead } from './bounded-read.js';
import { BufferedReader } from './buffered-reader.js';
import type { Emptiness, FeedOptions, GapFinder, Read, ReaderStart } from './feed-types.js';
import { Patience } from './patience.js';
import { entryAt, LATEST } from './positions.js';
import { ReaderDoubts } from './reader-doubts.js';
import { ReaderJumps } from './reader-jumps.js';
import { ReaderProgress } from './reader-progress.js';
import { SealedEnd } from './sealed-end.js';

/** Minimum and maximum interval for polling the reader's position, in milliseconds. */
const POLL = { initialMs: 10, maxMs: 500 };

export class Feed {
  private readonly reader: BufferedReader;
  private readonly progress: ReaderProgress;
  private readonly doubts = new ReaderDoubts();
  private readonly jumps: ReaderJumps;
  private readonly patience: Patience;
  private readonly end: SealedEnd;
  private mayHaveEnded = false;
  private endPolls = 0;
  /** The range after the returned entries that the next read reports instead of entries. */
  private gap: SourceGap | undefined;
  /** True from an empty backlog until the next entry, or the next reader. */
  private isAtEnd = false;
  private wasEmpty: Emptiness | undefined;
  private readonly changed = new Notifier();
  private readonly reads = new Sequence();
  private readonly closing = sharedAbortController();

  constructor(
    private readonly options: FeedOptions,
    private readonly gapFinder?: GapFinder,
  ) {
    const wake = () => this.changed.wake();
    this.reader = new BufferedReader(options, {
      findsGaps: gapFinder !== undefined,
      closing: this.closing.signal,
      isReading: () => this.reads.size > 0,
      wake,
      onEntry: () => this.arrived(),
      onFull: (position) => this.doubts.fullAt.add(position),
      onEndOfTopic: () => this.endOfTopic(),
    });
    this.progress = new ReaderProgress(options, this.reader);
    this.jumps = new ReaderJumps(this.reader, this.doubts, gapFinder, wake);
    this.patience = new Patience(options.clock, options.patienceMs);
    this.end = new SealedEnd(options, this.closing.signal);
  }

  /** The position of the last received entry. Before the first one arrives, the start position of the reader. */
  get newest(): SourcePosition | undefined {
    return this.reader.newest;
  }

  /** True if a reader was opened, has returned all that it received, and had flow permits for more. */
  get isCaughtUp(): boolean {
    const isWaiting = this.reader.buffer.isEmpty && !this.doubts.wasFull(this.reader.at) && !this.doubts.isMoved;
    return (
      this.reader.consumer !== undefined &&
      !this.reader.isShed &&
      isWaiting &&
      (this.gap?.held ?? 'nothing') === 'nothing'
    );
  }

  /** True if the reader is open, has nothing to report, and has returned no entry or gap after a position. */
  waitsAfter(position: SourcePosition | undefined): boolean {
    return this.isCaughtUp && !this.reader.isClosed && this.gap === undefined && !isAfter(this.reader.at, position);
  }

  get emptiness(): Emptiness | undefined {
    const atMs = this.isAtEnd ? this.reader.consumer?.confirmedAtMs : undefined;
    return atMs === undefined ? this.wasEmpty : { after: this.reader.at, atMs };
  }

  /** Call this when the segment has no backlog. An empty buffer alone does not show that no entries are on their way. */
  sawNoBacklog(): void {
    this.isAtEnd ||= this.waitsAfter(this.reader.at);
  }

  private leaveEnd(): void {
    if (!this.isAtEnd) return;
    this.wasEmpty = this.emptiness;
    this.isAtEnd = false;
  }

  /** Lets the next read report that the segment has no entries up to a position. False if a new reader has to show that. */
  passEmpty(upTo: SourcePosition): boolean {
    if (!this.isCaughtUp || this.reader.isClosed || !isAfter(upTo, this.reader.at)) return true;
    if (isAfter(this.doubts.lastAtStart, this.reader.at) && this.jumps.distrust(upTo)) return false;
    this.gap = { upTo, held: 'nothing' };
    this.changed.wake();
    return true;
  }

  /** Replaces a reader that has returned entries, because the broker may have moved it. */
  readAgain(): void {
    this.doubts.isMoved ||= !this.doubts.isNew;
    this.changed.wake();
  }

  /**
   * Call this regularly while a read has a known end. A broker can leave a reader without the last entries or without the end of a
   * sealed segment, and no later entry may wake it.
   */
  replaceIfStuck(): void {
    const isWaiting = this.reads.size > 0 && this.reader.buffer.isEmpty && this.end.reached === undefined;
    if (!this.patience.runsOut(isWaiting)) return;
    this.doubts.isMoved = true;
    this.changed.wake();
  }

  /** Opens the reader after a position, so that the broker keeps the entries from there on. A read does that too. */
  openAfter(after: SourcePosition | undefined): Promise<void> {
    return this.reads.run(() => this.standAt(after));
  }

  /** Returns the next entries after a position, see `EntrySource.read`. Concurrent calls run one after the other. */
  read(after: SourcePosition | undefined, options: Read): Promise<EntryRead> {
    return withSignals([options.signal, this.closing.signal], (signal) =>
      orAborted(
        this.reads.run(() => this.next(after, { ...options, signal })),
        signal,
      ),
    );
  }

  /** Like `read`, but only for entries that have arrived and need no check. That saves the costly abort signals. */
  readBuffered(after: SourcePosition, maxEntries: number): readonly StoredEntry[] {
    const isThere = this.reader.at !== undefined && isSameEntry(this.reader.at, after);
    const isPlain =
      this.gapFinder === undefined && !this.doubts.isMoved && !this.reader.isClosed && this.reads.size === 0;
    const count = isThere && isPlain ? Math.min(maxEntries, this.reader.buffer.entries.length) : 0;
    return count > 0 ? this.take(count).entries : [];
  }

  /**
   * Checks whether only undeliverable entries, such as markers, follow the given position. If so, returns the position up to
   * which that is known, which may be the start of a ledger. Returns undefined if an ordinary entry follows, or may follow.
   */
  async emptyTo(settled: SourcePosition | undefined): Promise<EntryPosition | undefined> {
    // If a read is in progress, let that read open the segment's reader. Waiting for the read to finish could take long.
    if (this.reads.size === 0 && !this.closing.signal.aborted) await this.prepareForMarkers(settled);
    if (this.reader.consumer === undefined || isAfter(this.reader.newest, settled)) return undefined;
    this.reader.demand();
    const { consumer } = this.reader;
    const passed = this.end.reached ?? (await this.progress.cursor());
    // If the reader's position advanced although no entry arrived, the broker skipped markers, or has moved the reader.
    const isEmpty = () => consumer === this.reader.consumer && !isAfter(this.reader.newest, settled);
    if (passed === undefined || !isAfter(passed, settled) || !isEmpty()) return undefined;
    return !(await this.jumps.wasMoved(settled, passed)) && isEmpty() ? passed : undefined;
  }

  /** Does what the next read would do first, because none follows at the end of a sealed segment. */
  private async prepareForMarkers(settled: SourcePosition | undefined): Promise<void> {
    if (this.reader.isClosed) return settled && this.reads.run(() => this.open(settled));
    if (isAfter(this.reader.newest, settled)) return;
    if (this.doubts.isMoved) return this.reads.run(() => this.open(settled));
    // A read of an earlier entry can leave settled ones in the buffer, and the reader passes no marker until they are acknowledged.
    if (!this.reader.buffer.isEmpty) await this.openAfter(settled);
  }

  /** True if the reads have returned all entries up to a position, which may be the end of a ledger. */
  async hasPassed(position: SourcePosition): Promise<boolean> {
    return this.progress.covers(await this.progress.cursor(), position);
  }

  /** Saves a command for each entry of thin traffic. Meanwhile, the broker does not signal the end of the segment. */
  deferAcknowledgements(defers: boolean): void {
    this.reader.acks.defer(defers);
  }

  close(): Promise<void> {
    this.closing.abort(new Error('the segment was released'));
    return this.reader.close();
  }

  private async next(
    after: SourcePosition | undefined,
    { signal, through, reportsGaps, onHeldBack, ...limits }: Read,
  ): Promise<EntryRead> {
    const { reader, doubts, jumps } = this;
    signal.throwIfAborted();
    await this.standAt(after);
    for (let polls = 0; ; polls++) {
      signal.throwIfAborted();
      if (this.needsNewReader) await this.open(reader.at);
      const gap = this.passGap();
      if (gap !== undefined && reportsGaps === true) return { entries: [], ended: false, gap };
      if (!reader.buffer.isEmpty) {
        const count = await jumps.safeCount(firstEntries(reader.buffer.entries, limits).length);
        signal.throwIfAborted();
        if (count > 0) return this.take(count);
        continue;
      }
      this.demandEntries();
      if (doubts.wasFull(reader.at)) {
        await this.checkAfterFullBuffer();
      } else if (reader.paced !== undefined && !reader.buffer.hasPermits) {
        reader.flow(await reader.paced.next(reader.consumer, signal));
      } else if (through !== undefined) {
        if (await this.pollThrough(through, polls, { signal, onHeldBack })) return { entries: [], ended: true };
      } else if (!this.mayHaveEnded) {
        await this.changed.changed(signal);
        // Wait one turn of the event loop to return more entries at once, which reduces the overhead per entry.
        await new Promise<void>(onNextTurn);
      } else if (await this.hasReturnedAll()) return { entries: [], ended: true };
    }
  }

  private get needsNewReader(): boolean {
    return this.doubts.isMoved || (this.reader.isShed && this.reader.buffer.isEmpty);
  }

  /** Continues after the gap, if there is one, and returns it. */
  private passGap(): SourceGap | undefined {
    const { gap } = this;
    if (gap === undefined) return undefined;
    this.gap = undefined;
    this.reader.at = gap.upTo;
    return gap;
  }

  private demandEntries(): void {
    if (this.reader.failure !== undefined) throw new Error(this.reader.failure);
    this.reader.demand();
  }

  /** The broker may have moved the reader while that had no flow permits. */
  private async checkAfterFullBuffer(): Promise<void> {
    const { reader, doubts } = this;
    if (!doubts.isNew) await this.jumps.wasMoved(reader.at, LATEST);
    if (reader.at !== undefined) doubts.fullAt.delete(reader.at);
  }

  /** Returns true if a read with an end position is over. Otherwise, it returns when the read should look again. */
  private async pollThrough(
    through: SourcePosition,
    polls: number,
    { signal, onHeldBack }: Pick<Read, 'signal' | 'onHeldBack'>,
  ): Promise<boolean> {
    const state = await this.progress.stateAt(through);
    const { at, buffer } = this.reader;
    // New entries may have arrived during the broker request. Return them before reporting that the read is complete.
    if (!buffer.isEmpty) return false;
    switch (judgeBoundedRead({ through, at, state, polls, mayEndEarly: onHeldBack !== undefined })) {
      case 'ends':
        return true;
      case 'endsUnlessMoved':
        return !(await this.jumps.wasMoved(at, through));
      case 'endsEarly':
        onHeldBack?.();
        return true;
      case 'waits':
        await this.changed.changedWithin(this.options.clock, backoffMs(POLL, polls), signal);
        return false;
    }
  }

  /** True if the reader is at the end of a sealed segment, has missed no entry, and has none left to return. */
  private async hasReturnedAll(): Promise<boolean> {
    if (!(await this.hasEnded())) return false;
    await this.jumps.wasMoved(this.reader.at, LATEST);
    return !this.doubts.isMoved && this.reader.buffer.isEmpty;
  }

  private async standAt(after: SourcePosition | undefined): Promise<void> {
    if (isAfter(this.reader.at, after)) this.doubts.forget();
    if (this.reader.isClosed || isAfter(this.reader.at, after)) return this.open(after);
    if (!isAfter(after, this.reader.at)) return;
    if (!isAfter(this.gap?.upTo, after)) this.gap = undefined;
    this.reader.skipTo(after);
  }

  private async open(after: SourcePosition | undefined): Promise<void> {
    this.leaveEnd();
    await this.reader.consumer?.close();
    this.mayHaveEnded = false;
    this.gap = undefined;
    this.end.reached = undefined;
    this.doubts.opened();
    const result = await this.reader.subscribe(after);
    if (result.type !== 'subscribed') throw new Error(`reading ${this.options.topic}: ${reasonOf(result)}`);
    const { consumer } = result;
    try {
      if (this.gapFinder !== undefined) this.gap = await this.gapFinder.gapOf(after, this.startOf(consumer));
    } catch (error) {
      await consumer.close();
      throw error;
    }
    this.reader.consumer = consumer;
    if (this.closing.signal.aborted) return consumer.close();
    this.reader.grant();
  }

  /** Call this before the first flow permit, because the broker moves a reader past the markers that it comes to. */
  private async startOf(reader: Consumer): Promise<ReaderStart> {
    const start = await reader.lastMessageId();
    if (start.type !== 'answered') throw new Error(`reading ${this.options.topic}: ${reasonOf(start)}`);
    this.doubts.lastAtStart = entryAt(start.last);
    return start;
  }

  private arrived(): void {
    this.leaveEnd();
    this.patience.reset();
    this.changed.wake();
  }

  private endOfTopic(): void {
    this.mayHaveEnded = true;
    this.changed.wake();
  }

  /** True if all entries of a sealed segment were read. Otherwise, the question is repeated later. */
  private async hasEnded(): Promise<boolean> {
    const isSealed = await this.options.isSealed();
    if (await this.end.check(isSealed, () => this.progress.cursor())) return true;
    if (isSealed) this.replaceIfStuck();
    this.mayHaveEnded = false;
    void this.options.clock.sleep(backoffMs(POLL, this.endPolls++), this.closing.signal).then(
      () => this.endOfTopic(),
      () => undefined,
    );
    return false;
  }

  private take(count: number): EntryRead {
    const entries = this.reader.take(count);
    this.doubts.returnedEntries();
    const last = entries.at(-1);
    if (last && this.gapFinder)
      this.wasEmpty = {
        after: last.position,
        atMs: Math.min(publishTimeOf(last.bytes), timeOfDay(this.options.clock)),
      };
    return { entries, ended: false };
  }
}
