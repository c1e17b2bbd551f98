import { comparePositions, isSameEntry } from '../dedup/index.js';
import { formatSourcePosition, type SourcePosition } from '../entry/index.js';
import { Chunking } from './chunking.js';
import { hasReached, isRemoteReplaced } from './cursor.js';
import type { EntryRecord, Hold } from './entry-record.js';
import { Lanes } from './lanes.js';
import { countLoss, type SourceLoss } from './losses.js';
import { Planner } from './planner.js';
import { Reading } from './reading.js';
import type { RemoteTopicLayout } from './remote-values.js';
import type {
  FollowedSegment,
  SegmentEffect,
  SegmentEvent,
  SegmentReplicatorStart,
  SegmentReport,
  SegmentWait,
} from './segment-events.js';
import { later, SegmentState } from './segment-state.js';

const NO_EFFECTS: readonly SegmentEffect[] = Object.freeze([]);

/**
 * The state machine that replicates one source segment to one remote topic. It takes events and returns effects for the runtime
 * to carry out. The effects depend only on the events. The object changes its own state, because copying the state for every
 * entry would take too long.
 */
export class SegmentReplicator {
  private readonly state: SegmentState;
  private readonly chunking: Chunking;
  private readonly lanes: Lanes;
  private readonly planner: Planner;
  private readonly reading: Reading;
  private hasNews = false;
  /** True once a read has returned. Before that, an empty window does not mean that all entries are replicated. */
  private hasRead = false;
  private waitingFor: SegmentWait = { for: 'parents' };
  private remote: RemoteTopicLayout | undefined;
  /** The highest position of this source segment that a previous process may have sent to the remote. */
  private copiesUpTo: SourcePosition | undefined;
  private sealedUpTo: SourcePosition | undefined;
  private wakeAtMs: number | undefined;
  /** True while the cursor record says, or is about to say, that a successor has nothing to read back. */
  private isClear = false;

  constructor(start: SegmentReplicatorStart) {
    const state = new SegmentState(start);
    this.state = state;
    this.chunking = new Chunking(state);
    this.lanes = new Lanes(state, this.chunking);
    this.reading = new Reading(state.window, state.options);
    this.planner = new Planner(state, this.lanes, this.chunking, this.reading);
  }

  /** True if the source segment is sealed and fully replicated, and the stored cursor record says so. */
  get isDrained(): boolean {
    return this.state.phase === 'drained';
  }

  /** True if the state machine has ended. It then ignores all events. */
  get isAtRest(): boolean {
    return this.state.phase === 'drained' || this.state.phase === 'stopped' || this.state.phase === 'failed';
  }

  /** The position of the last entry that was read, unless all such entries are settled. */
  get lastUnsettled(): SourcePosition | undefined {
    return this.state.window.unsettledEntries > 0 ? this.state.window.last?.position : undefined;
  }

  /** Handles an event and returns its effects. `nowMs` comes from `Clock.now`, `timeOfDayMs` from `Clock.timeOfDay`. */
  step(event: SegmentEvent, nowMs: number, timeOfDayMs = nowMs): readonly SegmentEffect[] {
    this.tell(event, nowMs, timeOfDayMs);
    return this.flush();
  }

  /** Handles an event, and buffers the resulting effects until `flush` is called. */
  tell(event: SegmentEvent, nowMs: number, timeOfDayMs = nowMs): void {
    if (this.isAtRest) return;
    this.state.nowMs = nowMs;
    this.state.timeOfDayMs = timeOfDayMs;
    this.hasNews = true;
    this.take(event);
    if (this.state.phase !== 'failed') return;
    this.planner.release();
    this.lanes.closeAll();
  }

  flush(): readonly SegmentEffect[] {
    if (this.hasNews && !this.isAtRest) this.advance();
    this.hasNews = false;
    if (this.state.effects.length === 0) return NO_EFFECTS;
    const { effects } = this.state;
    this.state.effects = [];
    return effects;
  }

  /** The number of entries that this instance has read, and that the cursor has passed. */
  get passedEntries(): number {
    return this.state.window.start;
  }

  report(): SegmentReport {
    const { window, cursor } = this.state;
    const first = this.firstHeld();
    const hold = first?.held ?? (first && this.state.retried.get(first));
    const unsettledSinceMs = window.size === 0 ? undefined : window.at(window.start).entry?.publishedAtMs;
    return {
      segmentId: this.state.start.source.segmentId,
      state: this.state.phase === 'stopping' ? 'running' : this.state.phase === 'failed' ? 'stopped' : this.state.phase,
      waitingFor: this.reportedWait(hold),
      ...(cursor.settled === undefined ? {} : { settled: cursor.settled }),
      unsettledEntries: window.unsettledEntries,
      unsettledBytes: window.unsettledBytes,
      spanEntries: window.size,
      ...(unsettledSinceMs === undefined ? {} : { unsettledSinceMs }),
      ...(first === undefined || hold === undefined
        ? {}
        : { held: { position: first.position, reason: hold.reason, message: hold.message } }),
      lanes: Array.from(this.lanes.all(), (lane) => lane.report()),
      ...(cursor.losses === undefined ? {} : { losses: cursor.losses }),
      ...(this.state.expiredAtMs === undefined ? {} : { expiredAtMs: this.state.expiredAtMs }),
    };
  }

  /** @internal Returns the active remote segments whose checkpoints the event `end` can advance now. */
  followed(): readonly FollowedSegment[] {
    return this.state.phase === 'running' ? this.lanes.checkpoints.followed() : [];
  }

  private take(event: SegmentEvent): void {
    switch (event.type) {
      case 'start':
        return this.begin(event);
      case 'acknowledged':
        return this.passTo(event.position);
      case 'layout':
        return this.takeLayout(event.layout);
      case 'read':
        return this.takeRead(event);
      case 'readFailed':
        return this.reading.failed(event.readId, event.reason, this.state.retryAt);
      case 'opened':
        return this.takeOpened(event);
      case 'found':
        this.copiesUpTo = later(this.copiesUpTo, event.lastPosition);
        return this.lanes.found(event);
      case 'empty':
        return this.lanes.empty(event.laneId);
      case 'openFailed':
        return this.lanes.openFailed(event.laneId, event.failure);
      case 'result':
        return this.lanes.result(event.laneId, event.result);
      case 'recovered':
        if (event.recovery.type === 'watermark') this.sealedUpTo = later(this.sealedUpTo, event.recovery.watermark);
        // Record the highest source position that a previous process may have sent. Until the cursor reaches it, entries are
        // checked against the copies read back from the remote, to avoid duplicates.
        if (event.recovery.type === 'copies') this.copiesUpTo = later(this.copiesUpTo, event.recovery.lastPosition);
        return this.lanes.recoveredWith(event.segmentId, event.recovery);
      case 'searchLost':
        return this.lanes.searchLost(event.segmentId, event.reason);
      case 'end':
        return this.lanes.checkpoints.endsAt(event);
      case 'granted':
        return this.planner.granted();
      case 'written':
        return this.takeWritten();
      case 'writeFailed':
        return this.state.phase === 'stopping'
          ? this.state.cursor.abandon()
          : this.state.cursor.failed(this.state.retryAt);
      case 'writeFenced':
        return this.state.stop('fenced', `session ${event.session} has written the cursor`);
      case 'translated':
        return this.planner.translated(event.version, event.translation);
      case 'skip':
        return this.takeSkip(event.position);
      case 'pause':
        this.state.isPaused = true;
        return this.planner.release();
      case 'resume':
        this.state.isPaused = false;
        return this.lanes.pumpAll();
      case 'stop':
        if (this.state.start.notesCatchUp && this.hasRead) this.state.cursor.writeSoon();
        this.state.phase = this.state.phase === 'waiting' ? 'stopped' : 'stopping';
        if (this.isAtRest) this.state.emit({ type: 'stopped' });
        return this.planner.release();
      case 'wake':
        this.wakeAtMs = undefined;
        return;
    }
  }

  private begin({ acknowledged, isRebuilt = false, onlyMarkers }: Extract<SegmentEvent, { type: 'start' }>): void {
    if (this.state.phase !== 'waiting') return;
    if (isRebuilt && !this.state.isReadBack) {
      const message =
        'the source topic was deleted and created again, and the remote would take its entries for duplicates';
      return this.state.stop('sourceWentBackwards', message);
    }
    if (isRebuilt) this.state.cursor.restart();
    this.state.phase = 'running';
    // Persist this process's session number now, so that the cursor store rejects writes from the segment's previous owners.
    this.state.cursor.writeSoon();
    const { settled } = this.state.cursor;
    const order =
      acknowledged === undefined || settled === undefined ? undefined : comparePositions(acknowledged, settled);
    // Acknowledge the cursor position to the source again, in case the previous acknowledgement was lost.
    if (settled !== undefined && order !== 0 && order !== 1)
      this.state.emit({ type: 'acknowledge', position: settled });
    if (acknowledged === undefined || hasReached(this.state.cursor.readFrom, acknowledged)) return;
    if (onlyMarkers === true) return this.passMarkers(acknowledged);
    this.state.cursor.omit(acknowledged);
    this.state.cursor.advance(acknowledged, 1, this.state.nowMs);
    if (this.state.start.record.session <= 1) return;
    // The source has deleted entries before they were replicated, because of a TTL or an eviction.
    this.state.passedOver();
    this.reportLoss(settled, acknowledged);
  }

  /** Skips the entries up to `position`, which the source has deleted. In-flight sends still wait for their results. */
  private passTo(position: SourcePosition): void {
    const { window } = this.state;
    const isPassed = (record: EntryRecord) => comparePositions(record.position, position) <= 0;
    if (this.state.phase === 'waiting') return;
    if (window.size === 0) return this.passMarkers(position);
    if (this.state.phase === 'stopping' || !isPassed(window.at(window.start))) return;
    const from = this.state.cursor.settled;
    for (const send of this.lanes.takeQueued(isPassed)) this.state.forgetSend(send);
    let last: SourcePosition | undefined;
    for (let index = window.start; index < window.end; index++) {
      const record = window.at(index);
      if (!isPassed(record)) break;
      if (record.settled || record.sends.length > 0) continue;
      last = record.position;
      if (record.held !== undefined) this.state.release(record);
      this.state.passedOver(record);
      this.chunking.passed(record);
      this.state.settle(record);
    }
    if (last === undefined) return;
    this.reportLoss(from, last);
  }

  /**
   * Advances the cursor past markers at the end of the source segment. Reads never return markers, so after a restart the
   * replicator would otherwise mistake them for entries that the source deleted before they were replicated.
   */
  private passMarkers(position: SourcePosition): void {
    const { cursor, start, nowMs } = this.state;
    // Never move a legacy segment's cursor onto a marker. The check for a recreated topic needs a readable entry at the cursor.
    if (start.source.legacy) return cursor.passEmpty(position);
    if (hasReached(cursor.settled, position)) return;
    cursor.advance(position, 1, nowMs);
    // Persist the cursor now. Otherwise, a restarted replicator would mistake the skipped markers for lost entries.
    cursor.writeSoon();
    if (this.state.isReadBack) this.moveCheckpoints(position);
  }

  private takeLayout(layout: RemoteTopicLayout): void {
    const isNewer = this.remote === undefined || layout.epoch > this.remote.epoch;
    const { record } = this.state.start;
    // The copies before the cursor were deleted with the remote topic.
    if (this.remote === undefined && isRemoteReplaced(layout, record)) this.state.cursor.omit(record.settled);
    this.remote = layout;
    this.lanes.setLayout(layout);
    if (isNewer) for (const record of this.state.held) this.state.release(record);
  }

  private takeRead(read: Extract<SegmentEvent, { type: 'read' }>): void {
    const { cursor, window } = this.state;
    if (read.gap !== undefined && this.reading.isForNew(read.readId)) this.passGap(read.gap.upTo, read.gap.loss);
    const own = this.reading.arrived(read, this.state.retryAt, (record) => this.lose(record));
    this.hasRead = true;
    const { readFrom } = cursor;
    let passed: SourcePosition | undefined;
    for (const { position, bytes } of own) {
      if (hasReached(readFrom, position)) passed = position;
      else window.add(position, bytes);
    }
    // The source deleted these entries while the read was in flight, and the cursor has already moved past them.
    if (passed !== undefined) this.reportLoss(undefined, passed);
  }

  /** Continues after a range in which the source has no entries any more. */
  private passGap(upTo: SourcePosition, loss: SourceLoss | undefined): void {
    if (loss !== undefined) this.state.passedOver();
    if (loss !== undefined) this.record(loss);
    const { cursor, window } = this.state;
    cursor.passEmpty(upTo, window.size === 0 ? undefined : window.at(window.end - 1).position);
  }

  /** The source has deleted an entry that had to be read again. Its messages are lost unless another process sent them. */
  private lose(record: EntryRecord): void {
    this.reportLoss(this.state.before(record), record.position);
    this.chunking.passed(record);
    this.state.settle(record);
  }

  private reportLoss(from: SourcePosition | undefined, to: SourcePosition): void {
    this.record({ certainty: 'certain', atMs: Math.floor(this.state.timeOfDayMs), ...(from && { from }), to });
  }

  private record(loss: SourceLoss): void {
    this.state.cursor.lose(loss);
    this.state.notice(countLoss(this.state.start.counters, loss));
  }

  private takeOpened(event: Extract<SegmentEvent, { type: 'opened' }>): void {
    const { lastPosition } = event;
    const known = later(event.watermark, this.sealedUpTo);
    if (known !== undefined && (lastPosition === undefined || comparePositions(whole(known), lastPosition) > 0)) {
      const last = lastPosition === undefined ? 'nothing' : `up to ${formatSourcePosition(lastPosition)}`;
      // Stop, because the source was rebuilt and the remote would take its new entries for duplicates.
      const message = `the remote has ${formatSourcePosition(known)}, but the source has written ${last}`;
      return this.state.stop('sourceWentBackwards', message);
    }
    if (this.state.stopReason?.reason === 'unauthorized' || this.state.stopReason?.reason === 'unsupported') {
      this.state.stopReason = undefined;
    }
    this.copiesUpTo = later(this.copiesUpTo, lastPosition);
    this.lanes.opened(event);
  }

  private takeWritten(): void {
    const record = this.state.cursor.written();
    if (record === undefined) return;
    this.lanes.checkpointsWritten(record);
    if (record.settled !== undefined) this.state.emit({ type: 'acknowledge', position: record.settled });
    for (const held of this.state.held) if (this.state.cursor.isSkipped(held.position)) this.state.release(held);
    if (!record.drained) return;
    this.lanes.closeAll();
    this.state.phase = 'drained';
    this.state.emit({ type: 'drained' });
  }

  private takeSkip(position: SourcePosition): void {
    const isHeld = this.allHeld().some((record) => isSameEntry(record.position, position));
    if (isHeld) this.state.cursor.skip(position);
  }

  /** Runs the read, send and cursor-write steps in a loop until none of them can make progress. */
  private advance(): void {
    do this.runOnce();
    while (this.state.needsAnotherRun && !this.isAtRest);
  }

  private runOnce(): void {
    if (this.state.phase === 'running' && !this.state.isPaused) {
      this.expire();
      this.openForReadBack();
      this.waitingFor = this.planner.plan(this.remote);
      if (this.reading.ended && this.planner.isAtEnd) this.chunking.ended();
    }
    this.planner.releaseUnused();
    this.moveCursor();
    if (this.mayRead) this.read();
    this.write();
    this.setTimer();
    if (this.state.phase === 'stopping' && this.lanes.inFlight === 0 && this.state.cursor.isClean) {
      this.lanes.closeAll();
      this.state.phase = 'stopped';
      this.state.emit({ type: 'stopped' });
    }
  }

  /** Skips queued entries whose TTL has expired. In-flight sends are not affected. */
  private expire(): void {
    const records = new Set<EntryRecord>();
    for (const send of this.lanes.takeQueued((record) => this.untilExpiry(record) <= 0)) {
      this.state.forgetSend(send);
      records.add(send.record);
    }
    for (const record of records) {
      if (record.held !== undefined) this.state.release(record);
      this.planner.pass(record, 'expired');
    }
  }

  /** The time until an entry reaches the TTL, in milliseconds. Infinite without a TTL or a known age. */
  private untilExpiry(record: EntryRecord): number {
    const { ttlMs = 0 } = this.state.options;
    const atMs = ttlMs === 0 ? undefined : record.entry?.publishedAtMs;
    return atMs === undefined ? Number.POSITIVE_INFINITY : atMs + ttlMs + 1 - this.state.timeOfDayMs;
  }

  private openForReadBack(): void {
    if (!this.state.isReadBack || this.remote === undefined) return;
    for (const segment of this.remote.active) if (this.state.touchesSource(segment)) this.lanes.prepare(segment);
  }

  private moveCursor(): void {
    const before = this.state.window.size;
    const last = this.state.window.trim(
      this.state.found.hasCopies ? (position) => this.state.found.passed(position) : undefined,
    );
    if (last !== undefined) {
      const settled = last.position;
      this.state.cursor.advance(settled, before - this.state.window.size, this.state.nowMs, last.publishTimeMs);
      this.state.found.settledTo(settled);
      if (this.state.isReadBack) this.moveCheckpoints(settled);
    }
    const isAtEnd = this.reading.ended && this.state.window.size === 0 && this.lanes.isIdle;
    if (isAtEnd && this.state.phase === 'running' && (!this.state.mustFence || this.isFenced()))
      this.state.cursor.drain();
  }

  /**
   * True if previous processes are fenced: this process has the exclusive producer on every remote segment that it may send to.
   * A previous process then cannot deliver an entry that this process has skipped.
   */
  private isFenced(): boolean {
    const { remote, lanes } = this;
    if (remote === undefined) return false;
    const first = remote.active.find((segment) => {
      if (!this.state.touchesSource(segment)) return false;
      const lane = lanes.ready(segment);
      return lane === undefined || (lane.hasUnknownOutcome && lane.state !== 'open');
    });
    if (first === undefined) return true;
    this.waitingFor = { for: 'remoteSegment', segmentId: first.segmentId, reason: lanes.reason(first) };
    return false;
  }

  private moveCheckpoints(settled: SourcePosition): void {
    this.lanes.checkpoints.settledTo(settled);
    if (this.copiesUpTo === undefined || comparePositions(settled, this.copiesUpTo) < 0) return;
    // Every entry that a previous process may have sent is now settled, so forget the copies read back from the remote.
    this.state.found.forgetCopies();
    this.copiesUpTo = undefined;
  }

  /** True if the source may be read. While an entry is held, only re-reads of earlier entries are allowed. */
  private get mayRead(): boolean {
    return (
      this.state.phase === 'running' && !this.state.isPaused && (this.state.held.size === 0 || this.reading.wantsAgain)
    );
  }

  private read(): void {
    const request = this.reading.next(this.state.cursor.readFrom, this.state.nowMs);
    if (request !== undefined) this.state.emit({ type: 'read', ...request });
  }

  private write(): void {
    const { start, phase, window, isPaused, cursor } = this.state;
    const { isClear } = this.lanes.checkpoints;
    if ((isClear && !this.isClear) || (phase === 'stopping' && !cursor.isClean)) cursor.writeSoon();
    this.isClear = isClear;
    const isWaiting = window.size === 0 && !isPaused && this.hasRead && this.reading.retryReason === undefined;
    if (start.notesCatchUp && isWaiting) cursor.caughtUpAtMs = Math.floor(this.state.timeOfDayMs);
    const record = this.state.cursor.due(this.state.nowMs, this.lanes.checkpoints);
    if (record !== undefined) this.state.emit({ type: 'write', record });
  }

  private setTimer(): void {
    this.state.needsAnotherRun = false;
    let next = earlier(this.lanes.due(), this.state.cursor.nextAtMs);
    // Schedule a read retry only while reading is allowed. Otherwise, the overdue timer would fire in a busy loop.
    if (this.mayRead) next = earlier(next, this.reading.retryAtMs);
    next = earlier(next, this.planner.due());
    if (!this.chunking.isEmpty) next = earlier(next, this.chunking.due());
    if (this.state.held.size > 0) next = earlier(next, this.heldUntil());
    next = earlier(next, this.state.retryHeld());
    next = earlier(next, this.nextExpiryMs());
    next = earlier(next, this.lanes.restQuiet());
    if (next === undefined || (this.wakeAtMs !== undefined && this.wakeAtMs <= next)) return;
    this.wakeAtMs = next;
    this.state.emit({ type: 'wake', atMs: next });
  }

  /** Lets the replicator skip held entries whose TTL has expired. Returns the time at which the next held entry expires. */
  private heldUntil(): number | undefined {
    let next: number | undefined;
    for (const record of this.state.held) {
      const waitMs = this.untilExpiry(record);
      if (waitMs <= 0) this.state.release(record);
      else if (waitMs < Number.POSITIVE_INFINITY) next = earlier(next, this.state.nowMs + waitMs);
    }
    return next;
  }

  /** When the TTL of the oldest unsettled entry expires. Undefined if it has already expired or never will. */
  private nextExpiryMs(): number | undefined {
    if (this.state.window.size === 0 || this.state.phase !== 'running' || this.state.isPaused) return undefined;
    const waitMs = this.untilExpiry(this.state.window.at(this.state.window.start));
    return waitMs > 0 && waitMs < Number.POSITIVE_INFINITY ? this.state.nowMs + waitMs : undefined;
  }

  private allHeld(): readonly EntryRecord[] {
    return [...this.state.held, ...this.state.retried.keys()];
  }

  private firstHeld(): EntryRecord | undefined {
    let first: EntryRecord | undefined;
    for (const record of this.allHeld()) if (first === undefined || record.index < first.index) first = record;
    return first;
  }

  private reportedWait(hold: Hold | undefined): SegmentWait {
    if (this.state.phase === 'drained' || this.state.phase === 'stopped') return { for: 'nothing' };
    if (this.state.phase === 'waiting') return { for: 'parents' };
    if (this.state.stopReason !== undefined) return { for: 'operator', ...this.state.stopReason };
    if (this.state.isPaused) return { for: 'operator', reason: 'paused', message: 'paused by an operator' };
    if (hold !== undefined && this.state.retried.size > 0)
      return { for: 'operator', reason: 'held', message: hold.message };
    const { waitingFor, reading } = this;
    if (waitingFor.for !== 'entries') return waitingFor;
    if (reading.retryReason !== undefined) return { for: 'source', reason: reading.retryReason };
    return this.state.cursor.isWriting && reading.ended ? { for: 'cursor' } : waitingFor;
  }
}

function earlier(a: number | undefined, b: number | undefined): number | undefined {
  if (a === undefined) return b;
  return b === undefined || a < b ? a : b;
}

function whole({ ledgerId, entryId }: SourcePosition): SourcePosition {
  return { ledgerId, entryId };
}
