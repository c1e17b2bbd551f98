/**
 * Reads the entries of one segment from any position, using a dedicated Pulsar reader. The reader acknowledges what it reads,
 * because the broker signals the end of a sealed segment only once all entries are acknowledged.
 */

import { backoffMs } from '../../../core/backoff.js';
import { isAfter, LAST_ID, type SourcePosition } from '../../../core/entry/index.js';
import { firstEntries, publishTimeOf, type SourceGap } from '../../../core/replication/index.js';
import {
  after as afterMs,
  Notifier,
  onNextTurn,
  orAborted,
  Sequence,
  sharedAbortController,
  timeOfDay,
  withSignals,
} from '../../../platform/index.js';
import type { EntryRead, StoredEntry } from '../../../ports/index.js';
import { type Closed, type Consumer, type EntryPosition, type ReceivedEntry, reasonOf } from '../protocol/index.js';
import type { Emptiness, FeedOptions, GapFinder, Read, ReaderStart } from './feed-types.js';
import { PacedFlow } from './paced-flow.js';
import { boundAt, entryAt, isNext, LATEST, readerStart } from './positions.js';
import { Prefetch } from './prefetch.js';
import { lastOfLedger } from './probes.js';
import { ReaderDoubts } from './reader-doubts.js';
import { ReaderMemory } from './reader-memory.js';
import { newReaderName } from './reader-name.js';
import { SealedEnd } from './sealed-end.js';

/** Minimum and maximum interval for polling the reader's position, in milliseconds. */
const POLL = { initialMs: 10, maxMs: 500 };
/** A broker passes the markers at the end of a range within this many polls. */
const MARKER_POLLS = 6;
/** Entries are acknowledged after this delay, in milliseconds, so that one acknowledgement covers many of them. */
const ACK_MS = 50;
const PATIENCE_MS = 15_000;
/** The budget can recall entries that no read has taken for this time, in milliseconds. */
const RECALL_MS = 10_000;

export class Feed {
  /** The position of the last received entry. Before the first one arrives, the start position of the reader. */
  newest: SourcePosition | undefined;
  private reader: Consumer | undefined;
  private failure: string | undefined;
  /** The position up to which entries were returned to the caller. The prefetch buffer starts after it. */
  private at: SourcePosition | undefined;
  private readonly buffer: Prefetch;
  private readonly memory: ReaderMemory | undefined;
  /** True if the reader was closed to save memory. The next read opens another one. */
  private isShed = false;
  private cancelRecall: (() => void) | undefined;
  private readonly paced: PacedFlow | undefined;
  private mayHaveEnded = false;
  /** The position of the last entry returned to the caller; undefined once it is acknowledged. */
  private unacknowledged: SourcePosition | undefined;
  private defersAcknowledgements = false;
  private readonly end: SealedEnd;
  private endPolls = 0;
  /** Since when a read is known to wait for something that the broker has stored. */
  private waitingSinceMs: number | undefined;
  private patienceMs: number;
  /** The range after `at` that the next read reports instead of entries. */
  private gap: SourceGap | undefined;
  private readonly doubts = new ReaderDoubts();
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
    this.end = new SealedEnd(options, this.closing.signal);
    this.memory = options.client.memory && new ReaderMemory(options.client.memory, options.clock);
    this.buffer = new Prefetch(options.bufferBytes, options.bufferRatio, options.entryOverhead, this.memory);
    this.paced = options.pace && new PacedFlow(options.pace, options.clock, options.maxPermits);
    this.patienceMs = options.patienceMs ?? PATIENCE_MS;
  }

  /** True if a reader was opened, has returned all that it received, and had flow permits for more. */
  get isCaughtUp(): boolean {
    const isWaiting = this.buffer.isEmpty && !this.doubts.wasFull(this.at) && !this.doubts.isMoved;
    return this.reader !== undefined && !this.isShed && isWaiting && (this.gap?.held ?? 'nothing') === 'nothing';
  }

  /** True if the reader is open, has nothing to report, and has returned no entry or gap after a position. */
  waitsAfter(position: SourcePosition | undefined): boolean {
    return this.isCaughtUp && !this.isUnread && this.gap === undefined && !isAfter(this.at, position);
  }

  get emptiness(): Emptiness | undefined {
    const atMs = this.isAtEnd ? this.reader?.confirmedAtMs : undefined;
    return atMs === undefined ? this.wasEmpty : { after: this.at, atMs };
  }

  /** Call this when the segment has no backlog. An empty buffer alone does not show that no entries are on their way. */
  sawNoBacklog(): void {
    this.isAtEnd ||= this.waitsAfter(this.at);
  }

  private leaveEnd(): void {
    if (this.isAtEnd) [this.wasEmpty, this.isAtEnd] = [this.emptiness, false];
  }

  /** Lets the next read report that the segment has no entries up to a position. False if a new reader has to show that. */
  passEmpty(upTo: SourcePosition): boolean {
    if (!this.isCaughtUp || this.isUnread || !isAfter(upTo, this.at)) return true;
    if (isAfter(this.doubts.lastAtStart, this.at) && this.distrust(upTo)) return false;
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
   * sealed segment, and no later entry may wake it. The patience grows, because a dispatch rate can be the cause too.
   */
  replaceIfStuck(): void {
    const nowMs = this.options.clock.now();
    const isWaiting = this.reads.size > 0 && this.buffer.isEmpty && this.end.reached === undefined;
    this.waitingSinceMs = isWaiting ? (this.waitingSinceMs ?? nowMs) : undefined;
    if (nowMs - (this.waitingSinceMs ?? nowMs) < this.patienceMs) return;
    this.waitingSinceMs = undefined;
    this.patienceMs *= 2;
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
    const isThere = !isAfter(this.at, after) && !isAfter(after, this.at);
    const isPlain = this.gapFinder === undefined && !this.doubts.isMoved && !this.isUnread && this.reads.size === 0;
    const count = isThere && isPlain ? Math.min(maxEntries, this.buffer.entries.length) : 0;
    return count > 0 ? this.take(count).entries : [];
  }

  /**
   * Checks whether only undeliverable entries, such as markers, follow the given position. If so, returns the position up to
   * which that is known, which may be the start of a ledger. Returns undefined if an ordinary entry follows, or may follow.
   */
  async emptyTo(settled: SourcePosition | undefined): Promise<EntryPosition | undefined> {
    // If a read is in progress, let that read open the segment's reader. Waiting for the read to finish could take long.
    if (this.reads.size === 0 && !this.closing.signal.aborted) await this.prepareForMarkers(settled);
    if (this.reader === undefined || isAfter(this.newest, settled)) return undefined;
    this.demand();
    const { reader } = this;
    const passed = this.end.reached ?? (await this.cursor());
    // If the reader's position advanced although no entry arrived, the broker skipped markers, or has moved the reader.
    const isEmpty = () => reader === this.reader && !isAfter(this.newest, settled);
    if (passed === undefined || !isAfter(passed, settled) || !isEmpty()) return undefined;
    return !(await this.wasMoved(settled, passed)) && isEmpty() ? passed : undefined;
  }

  /** Does what the next read would do first, because none follows at the end of a sealed segment. */
  private async prepareForMarkers(settled: SourcePosition | undefined): Promise<void> {
    if (this.isUnread) return settled && this.reads.run(() => this.open(settled));
    if (isAfter(this.newest, settled)) return;
    if (this.doubts.isMoved) return this.reads.run(() => this.open(settled));
    // A read of an earlier entry can leave settled ones in the buffer, and the reader passes no marker until they are acknowledged.
    if (!this.buffer.isEmpty) await this.openAfter(settled);
  }

  /** True if the reads have returned all entries up to a position, which may be the end of a ledger. */
  async hasPassed(position: SourcePosition): Promise<boolean> {
    return this.covers(await this.cursor(), position);
  }

  async close(): Promise<void> {
    this.closing.abort(new Error('the segment was released'));
    this.cancelRecall?.();
    this.memory?.close();
    await this.reader?.close();
  }

  /** True if no entries can arrive, because the reader was not opened yet or has ended. */
  private get isUnread(): boolean {
    return this.reader === undefined || this.failure !== undefined;
  }

  private async next(
    after: SourcePosition | undefined,
    { signal, through, reportsGaps, onHeldBack, ...limits }: Read,
  ): Promise<EntryRead> {
    signal.throwIfAborted();
    await this.standAt(after);
    for (let polls = 0; ; polls++) {
      signal.throwIfAborted();
      if (this.doubts.isMoved || (this.isShed && this.buffer.isEmpty)) await this.open(this.at);
      const { gap } = this;
      if (gap !== undefined) {
        this.gap = undefined;
        this.at = gap.upTo;
        if (reportsGaps === true) return { entries: [], ended: false, gap };
      }
      if (!this.buffer.isEmpty) {
        const count = await this.safeCount(firstEntries(this.buffer.entries, limits).length);
        signal.throwIfAborted();
        if (count > 0) return this.take(count);
        continue;
      }
      if (this.failure !== undefined) throw new Error(this.failure);
      this.demand();
      if (this.at !== undefined && this.doubts.wasFull(this.at)) {
        if (!this.doubts.isNew) await this.wasMoved(this.at, LATEST);
        this.doubts.fullAt.delete(this.at);
        continue;
      }
      if (this.paced !== undefined && !this.buffer.hasPermits) {
        this.flow(await this.paced.next(signal));
        continue;
      }
      if (through !== undefined) {
        const state = await this.stateAt(through);
        // New entries may have arrived during the broker request. Return them before reporting that the read is complete.
        if (!this.buffer.isEmpty) continue;
        const endsEarly = state === 'heldBack' && onHeldBack !== undefined && polls >= MARKER_POLLS;
        if (endsEarly) onHeldBack();
        if (state === 'reached' && isAfter(through, this.at) && (await this.wasMoved(this.at, through))) continue;
        if (endsEarly || state === 'reached') return { entries: [], ended: true };
        await this.changed.changedWithin(this.options.clock, backoffMs(POLL, polls), signal);
      } else if (!this.mayHaveEnded) {
        await this.changed.changed(signal);
        // Wait one turn of the event loop to return more entries at once, which reduces the overhead per entry.
        await new Promise<void>(onNextTurn);
      } else if (await this.hasEnded()) {
        await this.wasMoved(this.at, LATEST);
        if (!this.doubts.isMoved && this.buffer.isEmpty) return { entries: [], ended: true };
      }
    }
  }

  /** Returns how many of the first `count` buffered entries follow `at` without a missed entry between them. */
  private async safeCount(count: number): Promise<number> {
    if (this.gapFinder === undefined) return count;
    for (let i = 0; i < count; i++) {
      const before = i === 0 ? this.at : this.buffer.entries[i - 1]?.position;
      const { position } = this.buffer.entries[i] as StoredEntry;
      if (isNext(before, position)) continue;
      // One question is enough: a subscription that has not passed this position has not passed the later ones.
      if (!(await this.mayBeMoved(before))) return count;
      return i > 0 || this.distrust(position) ? i : 1;
    }
    return count;
  }

  /** True if the reader is replaced, because it has come from one position to another, and the broker may have moved it there. */
  private async wasMoved(from: SourcePosition | undefined, upTo: EntryPosition): Promise<boolean> {
    const { reader } = this;
    const mayBeMoved = await this.mayBeMoved(from);
    return reader !== this.reader || (mayBeMoved && this.distrust(upTo));
  }

  private async mayBeMoved(from: SourcePosition | undefined): Promise<boolean> {
    return (await this.gapFinder?.wasMoved(from, this.doubts.wasBehind(from))) === true;
  }

  /** True if the reader is replaced, because it has come to a position without an entry. */
  private distrust(upTo: EntryPosition): boolean {
    const isReplaced = this.doubts.distrust(this.reader, upTo);
    if (isReplaced) this.changed.wake();
    return isReplaced;
  }

  private async standAt(after: SourcePosition | undefined): Promise<void> {
    if (isAfter(this.at, after)) this.doubts.forget();
    if (this.isUnread || isAfter(this.at, after)) return this.open(after);
    if (!isAfter(after, this.at)) return;
    this.at = after;
    if (!isAfter(this.gap?.upTo, after)) this.gap = undefined;
    const kept = this.buffer.entries.findIndex(({ position }) => isAfter(position, after));
    this.drop(kept < 0 ? this.buffer.entries.length : kept);
    this.demand();
  }

  private async open(after: SourcePosition | undefined): Promise<void> {
    this.leaveEnd();
    await this.reader?.close();
    const { client, topic, readerName } = this.options;
    this.reader = undefined;
    this.buffer.clear();
    this.mayHaveEnded = false;
    this.unacknowledged = undefined;
    this.failure = undefined;
    this.isShed = false;
    this.gap = undefined;
    this.end.reached = undefined;
    this.doubts.opened();
    this.at = after;
    this.newest = after;
    const subscription = newReaderName(readerName);
    const result = await client.subscribe(
      { topic, subscription, durable: false, from: readerStart(after), connection: 'reading' },
      {
        onEntry: (entry) => this.receive(entry),
        onEndOfTopic: () => this.endOfTopic(),
        onClosed: (closed) => this.closed(closed),
      },
    );
    if (result.type !== 'subscribed') throw new Error(`reading ${topic}: ${reasonOf(result)}`);
    const { consumer } = result;
    try {
      if (this.gapFinder !== undefined) this.gap = await this.gapFinder.gapOf(after, this.startOf(consumer));
    } catch (error) {
      await consumer.close();
      throw error;
    }
    this.reader = consumer;
    if (this.closing.signal.aborted) return this.reader.close();
    this.grant();
  }

  /** Call this before the first flow permit, because the broker moves a reader past the markers that it comes to. */
  private async startOf(reader: Consumer): Promise<ReaderStart> {
    const start = await reader.lastMessageId();
    if (start.type !== 'answered') throw new Error(`reading ${this.options.topic}: ${reasonOf(start)}`);
    this.doubts.lastAtStart = entryAt(start.last);
    return start;
  }

  private receive({ ledgerId, entryId, bytes }: ReceivedEntry): void {
    const position = { ledgerId, entryId };
    const isWanted = isAfter(position, this.at);
    // A new reader can miss deleted entries, so only a feed that finds gaps gives its reader up for the budget.
    if (this.gapFinder !== undefined && this.memory?.cover() === false) return this.shed();
    const hasRoom = this.buffer.receive({ position, bytes }, isWanted);
    this.paced?.received(bytes);
    // An entry that is not wanted can have used the last permit.
    if (this.paced !== undefined) this.changed.wake();
    if (isWanted) this.arrived(position);
    else this.reader?.ack('cumulative', [position]);
    if (!hasRoom) return this.shed();
    this.grant();
    if (this.gapFinder === undefined) return;
    if (!this.buffer.hasPermits) this.doubts.fullAt.add(position);
    this.watchRecall();
  }

  /** Closes the reader of an overfull buffer, because flow permits cannot be revoked. */
  private shed(): void {
    this.isShed = true;
    this.failure = `reading ${this.options.topic}: the buffer is full`;
    void this.reader?.close();
  }

  /** Drops the entries of a segment that stands still, if other segments need the memory. */
  private watchRecall(): void {
    const { memory, at } = this;
    if (memory === undefined || this.cancelRecall !== undefined || this.buffer.entries.length < 2) return;
    this.cancelRecall = afterMs(this.options.clock, RECALL_MS, () => {
      this.cancelRecall = undefined;
      if (this.at !== at || this.reads.size > 0 || !memory.isRecalled) return this.watchRecall();
      this.shed();
      this.buffer.clear();
    });
  }

  private arrived(position: SourcePosition): void {
    this.leaveEnd();
    this.newest = position;
    this.waitingSinceMs = undefined;
    this.changed.wake();
  }

  private endOfTopic(): void {
    this.mayHaveEnded = true;
    this.changed.wake();
  }

  private closed(closed: Closed): void {
    this.failure = `reading ${this.options.topic}: ${reasonOf(closed)}`;
    this.changed.wake();
  }

  /** `reached`: the reader has acknowledged all entries up to this position. The broker acknowledges markers automatically. */
  private async stateAt(position: SourcePosition): Promise<'reached' | 'heldBack' | 'due'> {
    this.acknowledge();
    const answer = await this.reader?.lastMessageId();
    if (answer === undefined) return 'due';
    if (answer.type !== 'answered')
      throw new Error(this.failure ?? `reading ${this.options.topic}: ${reasonOf(answer)}`);
    if (await this.covers(answer.markDelete, position)) return 'reached';
    return isAfter(entryAt(answer.last), this.newest) ? 'due' : 'heldBack';
  }

  /**
   * True if a reader at `cursor` has passed all entries up to a position. A segment that was sealed after an unload ends with an
   * empty ledger, which no reader enters. So the end of a ledger counts as reached at the last entry before it.
   */
  private async covers(cursor: EntryPosition | undefined, position: SourcePosition): Promise<boolean> {
    if (!isAfter(position, cursor)) return true;
    const bound = boundAt(position);
    if (bound?.entryId !== LAST_ID || !this.buffer.isEmpty || entryAt(cursor) === undefined) return false;
    const last = await lastOfLedger(this.options, bound.ledgerId);
    return last !== undefined && !isAfter(last, cursor);
  }

  /** True if all entries of a sealed segment were read. Otherwise, the question is repeated later. */
  private async hasEnded(): Promise<boolean> {
    const isSealed = await this.options.isSealed();
    if (await this.end.check(isSealed, () => this.cursor())) return true;
    if (isSealed) this.replaceIfStuck();
    this.mayHaveEnded = false;
    void this.options.clock.sleep(backoffMs(POLL, this.endPolls++), this.closing.signal).then(
      () => this.endOfTopic(),
      () => undefined,
    );
    return false;
  }

  /** Returns the position up to which the reader has passed all entries; undefined if the broker does not report it. */
  private async cursor(): Promise<EntryPosition | undefined> {
    this.acknowledge();
    const answer = await this.reader?.lastMessageId();
    return answer?.type === 'answered' ? answer.markDelete : undefined;
  }

  private take(count: number): EntryRead {
    const entries = this.drop(count);
    this.doubts.returnedEntries();
    const last = entries.at(-1);
    this.at = last?.position;
    if (last && this.gapFinder)
      this.wasEmpty = {
        after: last.position,
        atMs: Math.min(publishTimeOf(last.bytes), timeOfDay(this.options.clock)),
      };
    return { entries, ended: false };
  }

  /** Removes the first entries from the buffer, and lets the broker send more. */
  private drop(count: number): StoredEntry[] {
    const entries = this.buffer.take(count);
    const last = entries.at(-1);
    if (last !== undefined) this.acknowledgeSoon(last.position);
    this.grant();
    return entries;
  }

  /** Saves a command for each entry of thin traffic. Meanwhile, the broker does not signal the end of the segment. */
  deferAcknowledgements(defers: boolean): void {
    if (this.defersAcknowledgements && !defers) this.acknowledge();
    this.defersAcknowledgements = defers;
  }

  private acknowledgeSoon(position: SourcePosition): void {
    const isWaiting = this.unacknowledged !== undefined;
    this.unacknowledged = position;
    if (isWaiting || this.defersAcknowledgements) return;
    void this.options.clock.sleep(ACK_MS, this.closing.signal).then(
      () => this.acknowledge(),
      () => undefined,
    );
  }

  private acknowledge(): void {
    if (this.unacknowledged !== undefined) this.reader?.ack('cumulative', [this.unacknowledged]);
    this.unacknowledged = undefined;
  }

  /** Makes sure that an empty buffer has a permit. Without one, the broker passes no marker either. */
  private demand(): void {
    this.buffer.isAwaited = true;
    if (!this.buffer.hasPermits) this.grant();
  }

  private grant(): void {
    if (this.paced === undefined) this.flow();
  }

  private flow(most?: number): void {
    const permits = this.reader === undefined ? 0 : this.buffer.grant(most);
    if (permits > 0) this.reader?.flow(permits);
  }
}
