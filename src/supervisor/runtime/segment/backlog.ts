/** Acknowledges the replicator's subscription on one source segment, and watches its position and its backlog. */

import { comparePositions, hasReached, later, parseEntry, type SourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { orUndefined, timeOfDay, within } from '../../../platform/index.js';
import { BacklogAge, BEHIND_MS } from '../../core/health/index.js';
import type { CursorRecord, Evidence, KeptEntries, SegmentReport } from '../../core/replication/index.js';
import type { Clock, StoredEntry } from '../../ports/index.js';
import { unreplicatedEntries } from '../restores/kept-entries.js';
import type { Source } from '../source.js';

/** The measured backlog of one source segment. */
export interface BacklogStatus {
  /** The backlog of the replicator's subscription on this source segment, in entries. Absent if unknown. */
  readonly backlog?: number;
  /** Why the backlog is unknown. */
  readonly backlogFailure?: string;
  /**
   * The age of the oldest entry that is not on the remote, whether or not it was read, in milliseconds; 0 if all entries are. While
   * the backlog is unknown, it is absent or a lower bound.
   */
  readonly lagMs?: number;
  /** For how long entries have waited while none was replicated, in milliseconds. Absent if none waits. */
  readonly stillMs?: number;
  /** The entries that the source stored before this time are replicated, in milliseconds since the epoch. Absent if unknown. */
  readonly completeBeforeMs?: number;
}

/** After a backlog has not moved for this time, the watch checks whether it exists, in milliseconds. */
const DOUBT_MS = 10_000;
/** Stands for a number of waiting entries that is not known. */
const UNKNOWN_ENTRIES = 2 ** 40;
/** How long the watch waits for the entry whose age it needs, in milliseconds. */
const PEEK_MS = 2_000;

/** An entry counts as fresh for this time after its publish time, in milliseconds. */
const FRESH_MS = 5_000;

/** The view that the watch has of the replication of its segment. */
export interface WatchedSegment {
  readonly segmentId: number;
  /** Aborts when replication of the segment has ended. */
  readonly ending: AbortSignal;
  /** True if the source acknowledges the markers of this segment itself. */
  readonly skipsMarkers: boolean;
  /** Present if the acknowledgements wait for the replicas of the remote. */
  readonly kept?: { readonly entries: KeptEntries; storedRecord(): CursorRecord } | undefined;
  report(): SegmentReport;
  /** The number of entries that were read, and that the cursor has passed. */
  passedEntries(): number;
  /** How many of them are not acknowledged yet, because only shared cursor writes cover them. */
  sharedEntries(): number;
  /** 1 while the entry that the previous process has left waits for its acknowledgement, otherwise 0. */
  leftEntries?(): number;
  /** The latest publish time that a read has ended with. */
  publishedUpToMs(): number | undefined;
  /** The position up to which the stored cursor says that the source has nothing more to read, if that is after its entries. */
  emptyUpTo(): SourcePosition | undefined;
  /** True if everything that was read is settled, and the segment waits for new entries. */
  isIdle(): boolean;
  /** Returns the last entry read. Rejects if the source has lost it, because a position could then acknowledge an unread entry. */
  checkSource(): Promise<Evidence | undefined>;
  /** Is called after each acknowledgement: with its error, or without one. */
  onAcknowledged(failure?: { readonly error: unknown }): void;
  /** Is called when something else has moved the subscription to `position`. */
  onMoved(position: SourcePosition): void;
  /** Is called when the backlog begins to count entries that are all replicated. */
  onWrongBacklog?(): void;
}

export class BacklogWatch {
  /** The number of unacknowledged entries, without the kept ones and those of shared cursor writes; undefined if unknown. */
  entries: number | undefined;
  /** True if the segment is fully replicated, and the source does not keep any of its entries for this replicator. */
  isAcknowledged = false;
  private isAbandoned = false;
  /** The sequence number of the latest backlog query, used to discard stale answers. */
  private query = 0;
  private answeredQuery = 0;
  private unacknowledged: SourcePosition | undefined;
  /** True if the latest acknowledgement has failed. */
  private isRefused = false;
  private sentUpTo: SourcePosition | undefined;
  /** The position that is acknowledged once no entry before it is kept any more. */
  private delayed: SourcePosition | undefined;
  /** The end of the last gap that `passEmptyEnd` has looked at. */
  private passedUpTo: SourcePosition | undefined;
  /** The settled position at the previous backlog poll, used to detect whether replication makes progress. */
  private settledBefore: SourcePosition | undefined;
  private failure: string | undefined;
  /** Since when the backlog has had no entry that the remote lacks, although it was not 0. */
  private wrongSinceMs: number | undefined;
  /** The position of the subscription at the start, if acknowledged entries had to be sent again. */
  private resendsUpTo: SourcePosition | undefined;
  /** True until those entries are replicated. The backlog does not count them. */
  isResending = false;
  /** The number of entries that have left the backlog while nothing moved. A read that had them already can still return them. */
  private vanished = 0;
  private age = new BacklogAge();
  /** The publish time of the entry that was read last. It is kept only until the backlog from before the start is replicated. */
  private readPublishedAtMs: number | undefined;

  constructor(
    private readonly source: Source,
    private readonly clock: Clock,
    private readonly segment: WatchedSegment,
  ) {}

  resend(upTo: SourcePosition): void {
    this.resendsUpTo = upTo;
    this.isResending = true;
    this.query++;
    this.age = new BacklogAge();
    this.entries = 1;
  }

  get isResent(): boolean {
    return this.resendsUpTo !== undefined;
  }

  /** True while replicated entries stay unacknowledged, for a failover of the remote. */
  get keepsEntries(): boolean {
    return this.segment.kept?.entries.isEmpty === false;
  }

  /** Call this when a check has found all copies of a stored cursor of the segment. */
  checked(record: CursorRecord, beganAtMs: number): void {
    const hasReleased = this.segment.kept?.entries.checked(record, beganAtMs);
    if (hasReleased && this.delayed !== undefined) void this.acknowledge(this.delayed);
  }

  /** True if all entries are settled and acknowledged, and none was settled since the previous poll. */
  get isQuiet(): boolean {
    const { state, settled } = this.segment.report();
    if (state === 'drained') return this.isAcknowledged;
    const isStill = settled === this.settledBefore && !this.keepsEntries;
    return this.segment.isIdle() && this.entries === 0 && this.unacknowledged === undefined && isStill;
  }

  /** `publishedAtMs` is the publish time of the oldest entry that was read and is not on the remote. */
  status(publishedAtMs: number | undefined): BacklogStatus {
    const { entries: backlog, failure } = this;
    const known = backlog === undefined ? (failure ? { backlogFailure: failure } : {}) : { backlog };
    if (backlog && this.clock.now() - (this.wrongSinceMs ?? Number.POSITIVE_INFINITY) > BEHIND_MS) {
      return { backlog, backlogFailure: `the backlog stays at ${backlog}, although all entries seem to be replicated` };
    }
    if (this.segment.report().state === 'drained') return { ...known };
    const { waitedMs, stillMs, completeAgoMs } = this.figures();
    const nowMs = timeOfDay(this.clock);
    const isFirstBacklog = completeAgoMs === undefined && backlog !== 0;
    const sinceMs = publishedAtMs ?? (isFirstBacklog ? this.readPublishedAtMs : undefined) ?? nowMs;
    // A publish time can be much too old: it comes from the clock of a producer, and a copy keeps that of its original.
    const lagMs = Math.max(waitedMs, Math.min(nowMs - sinceMs, completeAgoMs ?? Number.POSITIVE_INFINITY));
    const isKnown = backlog !== undefined || lagMs > 0 || (failure === undefined && this.segment.isIdle());
    const status: { -readonly [Field in keyof BacklogStatus]: BacklogStatus[Field] } = Object.assign({}, known);
    if (isKnown) status.lagMs = lagMs;
    if (stillMs !== 0) status.stillMs = stillMs;
    if (completeAgoMs !== undefined) status.completeBeforeMs = nowMs - completeAgoMs;
    return status;
  }

  private figures() {
    return this.age.figures(this.segment.passedEntries(), this.clock.now());
  }

  /** Call this with the result of each read. */
  delivered(entries: readonly StoredEntry[]): void {
    const uncounted = Math.min(this.vanished, entries.length);
    this.vanished -= uncounted;
    if (uncounted > 0) this.age.addUncounted(uncounted);
    const last = entries.at(-1);
    if (last !== undefined && this.figures().completeAgoMs === undefined) this.readPublishedAtMs = publishedAtMs(last);
  }

  /** Makes the backlog unknown, and discards the answers that are on their way. */
  forget(): void {
    this.query++;
    this.entries = undefined;
  }

  /** Drops each acknowledgement that is not sent yet. After a restore or in a new topic, its position would mean other entries. */
  abandon(): void {
    this.isAbandoned = true;
  }

  /** Acknowledges up to a position. The kept entries follow after the check that releases them. */
  async acknowledge(position: SourcePosition): Promise<void> {
    const { kept } = this.segment;
    if (kept === undefined) return this.send(position);
    this.delayed = later(this.delayed, position);
    const allowed = kept.entries.limit(position);
    if (allowed === undefined || (this.keepsEntries && hasReached(this.sentUpTo, allowed))) return this.recount();
    this.sentUpTo = allowed;
    return this.send(allowed);
  }

  private async send(position: SourcePosition): Promise<void> {
    const { segment } = this;
    this.unacknowledged = position;
    try {
      const evidence = await segment.checkSource();
      if (this.isAbandoned) return;
      await this.source.acknowledge(segment.segmentId, position, evidence);
      this.isRefused = false;
      segment.onAcknowledged();
      if (this.unacknowledged === position) this.unacknowledged = undefined;
    } catch (error) {
      this.isRefused = true;
      // The backlog of a drained segment can be 0 first. Its claim is then released, which fails a call that is on its way.
      return segment.onAcknowledged(this.isAcknowledged ? undefined : { error });
    }
    await this.recount();
  }

  private async recount(): Promise<void> {
    const isCaughtUp = this.unacknowledged === undefined && this.segment.report().unsettledEntries === 0;
    if (isCaughtUp && this.entries !== undefined && this.entries > 0) await this.count();
  }

  /** Asks the source for the backlog. If that fails, the backlog is unknown. */
  async refresh(): Promise<void> {
    // Look at the state before querying the backlog: a backlog of 0 can grow again unless the segment was already drained.
    const isFinal = this.segment.report().state === 'drained';
    // Skip the backlog query if replication of the segment has stopped. The query can make the source acknowledge markers beyond
    // the stored cursor, and the next replicator process would report that gap as lost entries.
    if (this.isAcknowledged || (this.segment.ending.aborted && !isFinal)) return;
    if (this.unacknowledged !== undefined) await this.send(this.unacknowledged);
    else if (this.segment.sharedEntries() > 0 && (await this.countFresh())) return;
    await this.count();
    await this.passEmptyEnd();
    this.isAcknowledged = isFinal && this.entries === 0 && !this.isAcknowledgementDelayed;
    if (this.isAcknowledged) this.segment.onAcknowledged();
    await this.followSubscription();
    await this.peek();
  }

  /**
   * Acknowledges the end of the segment if a read has reported it as a gap, for example because it is the commit marker of a
   * transaction. It would otherwise stay in the backlog. The end of a gap can be any position, so it is not acknowledged itself.
   */
  async passEmptyEnd(): Promise<void> {
    const { source, segment } = this;
    const emptyUpTo = segment.emptyUpTo();
    if (emptyUpTo === undefined || source.markers.watchMarkers !== undefined) return;
    if (this.entries === 0 && hasReached(this.passedUpTo, emptyUpTo)) return;
    const last = await orUndefined(() => source.lastPosition(segment.segmentId));
    this.passedUpTo = emptyUpTo;
    // Meanwhile, the cursor may have passed a later entry.
    if (last !== undefined && hasReached(segment.emptyUpTo(), last)) await this.acknowledge(last);
  }

  /** The backlog leaves out the kept entries, so it can be 0 before the source has got their acknowledgement. */
  private get isAcknowledgementDelayed(): boolean {
    return this.segment.kept !== undefined && (this.keepsEntries || this.unacknowledged !== undefined);
  }

  /** True if the source reports no backlog to a new request. */
  async isEmptyNow(): Promise<boolean> {
    const { query } = this;
    await this.refresh();
    if (this.segment.sharedEntries() > 0 || this.keepsEntries) return false;
    return (
      this.isAcknowledged || (this.answeredQuery > query && this.entries === 0 && this.unacknowledged === undefined)
    );
  }

  /**
   * Counts by positions, because the statistics of a thin topic cost more than its messages. Returns false if they are needed. An open
   * transaction can hide entries, but only those after the last one read. So the result holds for the time of that entry.
   */
  private async countFresh(): Promise<boolean> {
    const { segment, clock } = this;
    const ageMs = timeOfDay(clock) - (segment.publishedUpToMs() ?? 0);
    if (Math.abs(ageMs) > FRESH_MS) return false;
    const query = ++this.query;
    const atMs = clock.now() - Math.max(0, ageMs);
    const last = await orUndefined(() => this.source.idleness.lastReadable(segment.segmentId));
    if (query !== this.query) return true;
    const { settled } = segment.report();
    if (last === undefined || last.ledgerId !== settled?.ledgerId || last.entryId < settled.entryId) return false;
    this.entries = Number(last.entryId - settled.entryId);
    this.failure = undefined;
    this.wrongSinceMs = undefined;
    this.age.measured(this.entries, segment.passedEntries(), atMs, clock.now());
    return true;
  }

  private async count(): Promise<void> {
    const query = ++this.query;
    const askedAtMs = this.clock.now();
    try {
      const { segmentId, kept } = this.segment;
      const all = await this.source.backlog(segmentId);
      // A source that refuses acknowledgements keeps entries for longer than it should, which must show.
      const record = this.isRefused ? undefined : kept?.storedRecord();
      const unacknowledged =
        record === undefined ? all : await unreplicatedEntries(this.source, segmentId, record, all);
      const replicated = this.segment.sharedEntries() + (this.segment.leftEntries?.() ?? 0);
      const reported = Math.max(0, unacknowledged - replicated);
      if (query === this.query && this.isStillResending()) {
        this.entries = reported + Math.max(1, this.segment.report().unsettledEntries);
        this.failure = undefined;
        return this.age.measured(UNKNOWN_ENTRIES, this.segment.passedEntries(), askedAtMs, this.clock.now());
      }
      const mayBeWrong =
        this.wrongSinceMs !== undefined || this.unacknowledged !== undefined || this.figures().stillMs >= DOUBT_MS;
      const isDoubted = reported > 0 && this.segment.isIdle() && mayBeWrong;
      const isDrained = this.segment.report().state === 'drained';
      const waiting = isDrained || (isDoubted && (await this.isAtLastPosition())) ? 0 : reported;
      if (query !== this.query) return;
      if (this.figures().stillMs >= DOUBT_MS) this.vanished += Math.max(0, (this.entries ?? 0) - reported);
      this.entries = reported;
      this.failure = undefined;
      this.answeredQuery = query;
      if (waiting !== reported && this.wrongSinceMs === undefined) this.segment.onWrongBacklog?.();
      this.wrongSinceMs = waiting === reported ? undefined : (this.wrongSinceMs ?? askedAtMs);
      this.age.measured(
        waiting === 0 ? 0 : waiting + this.mayBeDeleted(waiting),
        this.segment.passedEntries(),
        askedAtMs,
        this.clock.now(),
      );
    } catch (error) {
      if (query === this.query) {
        this.entries = undefined;
        this.failure = messageOf(error);
      }
    }
  }

  /** The subscription may stand on a marker that the cursor never reaches. So a long wait for entries ends the resending too. */
  private isStillResending(): boolean {
    const { state, settled } = this.segment.report();
    const isOver = state === 'drained' || (this.segment.isIdle() && this.figures().stillMs >= DOUBT_MS);
    this.isResending &&= !isOver && !hasReached(settled, this.resendsUpTo);
    return this.isResending;
  }

  /**
   * The number of entries that were read, and that a backlog may leave out because the source has deleted them. The cursor still
   * passes them, which must not count as progress on the backlog.
   */
  private mayBeDeleted(backlog: number): number {
    const { settled, spanEntries } = this.segment.report();
    return settled === this.settledBefore || backlog < spanEntries ? spanEntries : 0;
  }

  /** True if the segment has no entry after the settled ones. The backlog also counts entries whose acknowledgement failed. */
  private async isAtLastPosition(): Promise<boolean> {
    const last = await orUndefined(() => this.source.lastPosition(this.segment.segmentId));
    const { settled } = this.segment.report();
    return last !== undefined && settled !== undefined && comparePositions(last, settled) <= 0;
  }

  /** Reads the oldest entry of a segment that has been paused since the start, because nothing else tells the age of its backlog. */
  private async peek(): Promise<void> {
    const { segmentId, ending } = this.segment;
    const { waitingFor, settled, spanEntries } = this.segment.report();
    const isPaused = waitingFor.for === 'operator' && waitingFor.reason === 'paused';
    const isAgeKnown = spanEntries > 0 || (this.readPublishedAtMs ?? this.figures().completeAgoMs) !== undefined;
    if (!isPaused || !this.entries || isAgeKnown) return;
    const read = (signal: AbortSignal) => this.source.read(segmentId, settled, { maxEntries: 1, maxBytes: 1, signal });
    const result = await orUndefined(() => within(this.clock, PEEK_MS, read, ending));
    if (typeof result === 'object') this.delivered(result.entries);
  }

  /**
   * Detects when something other than the replicator has advanced the source subscription. An operator or a TTL may have skipped
   * an entry that blocks replication. On an idle segment, the source may have acknowledged markers itself. If it does not do
   * that, the cursor stays, so that a read finds out which entries were passed.
   */
  private async followSubscription(): Promise<void> {
    const { segment } = this;
    const { settled, unsettledEntries } = segment.report();
    const isUnmoved = settled === this.settledBefore;
    const isBlocked = unsettledEntries > 0 && isUnmoved;
    this.settledBefore = settled;
    if (!(isBlocked || segment.isIdle()) || segment.ending.aborted) return;
    const position = await orUndefined(() => this.source.acknowledged(segment.segmentId));
    const isNew = position !== undefined && !hasReached(settled, position) && !hasReached(this.resendsUpTo, position);
    if (!isNew) return;
    const areMarkers = !isBlocked && segment.skipsMarkers && (await this.isWaitingAfter(position));
    const isStill = isBlocked ? segment.report().unsettledEntries > 0 : segment.isIdle() && areMarkers;
    if (isStill) segment.onMoved(position);
  }

  /** False while the read still opens. It may then find entries before the position, or a gap. */
  private async isWaitingAfter(position: SourcePosition): Promise<boolean> {
    const ask = () => this.source.idleness.waitsAfter(this.segment.segmentId, position);
    return (await orUndefined(ask)) === true;
  }
}

/** An entry's publish time in milliseconds since the epoch; undefined if the entry is corrupt. */
export function publishedAtMs({ bytes }: StoredEntry): number | undefined {
  try {
    return parseEntry(bytes).publishedAtMs;
  } catch {
    return undefined;
  }
}
