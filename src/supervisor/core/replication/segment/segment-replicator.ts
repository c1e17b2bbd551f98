import { detached } from '../../../../modules/detached.js';
import { comparePositions, hasReached, isSameEntry, type SourcePosition } from '../../../../modules/entry/index.js';
import { isRemoteReplaced } from '../continuity/facts.js';
import type { Sharing } from '../cursor/sharing.js';
import { Lanes } from '../lanes/lanes.js';
import { Chunking } from '../planning/chunking.js';
import { EntryPlanner } from '../planning/entry-planner.js';
import type { PreparedPlans } from '../planning/prepared-plans.js';
import type { RemoteTopicLayout } from '../remote-values.js';
import { Expiry } from './expiry.js';
import { Reading } from './reading.js';
import { reportOf } from './report.js';
import type {
  FollowedSegment,
  SegmentEffect,
  SegmentEvent,
  SegmentReplicatorStart,
  SegmentReport,
  SegmentWait,
} from './segment-events.js';
import { earlier, SegmentState } from './segment-state.js';
import { SourceGaps } from './source-gaps.js';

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
  private readonly planner: EntryPlanner;
  private readonly reading: Reading;
  private readonly gaps: SourceGaps;
  private readonly expiry: Expiry;
  private hasNews = false;
  /** True once a read has returned. Before that, an empty window does not mean that all entries are replicated. */
  private hasRead = false;
  private waitingFor: SegmentWait = { for: 'parents' };
  private remote: RemoteTopicLayout | undefined;
  private wakeAtMs: number | undefined;
  /** True while the cursor record says, or is about to say, that a successor has nothing to read back. */
  private isClear = false;

  constructor(start: SegmentReplicatorStart) {
    const { remoteNames } = start.options;
    const options = remoteNames ? { ...start.options, remoteNames: [...remoteNames] } : start.options;
    const state = new SegmentState({ ...start, options, record: detached(start.record) });
    this.state = state;
    this.chunking = new Chunking(state);
    this.lanes = new Lanes(state, this.chunking);
    this.reading = new Reading(state.window, state.options);
    this.planner = new EntryPlanner(state, this.lanes, this.chunking, this.reading);
    this.gaps = new SourceGaps(state, this.lanes, this.chunking);
    this.expiry = new Expiry(state, this.lanes, this.planner);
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

  /** @internal */
  get prepared(): PreparedPlans {
    return this.planner.prepared;
  }

  /** @internal */
  get sharing(): Readonly<Pick<Sharing, 'isAllowed' | 'entries'>> {
    return this.state.cursor.sharing;
  }

  /** @internal */
  get reads(): Pick<Reading, 'usedBytes' | 'isDeferred' | 'isForNew'> {
    return this.reading;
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
    return reportOf(this.state, this.lanes.bySegment.values(), this.reading, this.waitingFor);
  }

  /** @internal Returns the active remote segments whose checkpoints the event `end` can advance now. */
  followed(): readonly FollowedSegment[] {
    return (this.state.phase === 'running' && this.lanes.copies.followed?.()) || [];
  }

  private take(event: SegmentEvent): void {
    switch (event.type) {
      case 'start':
        return this.begin(event);
      case 'acknowledged':
        return this.gaps.passTo(event.position);
      case 'layout':
        return this.takeLayout(event.layout);
      case 'read':
        return this.takeRead(event);
      case 'readFailed':
        this.chunking.waitAgain();
        return this.reading.failed(event.readId, event.reason, this.state.retryAt);
      case 'readDeferred':
        return this.reading.deferred(event.readId);
      case 'opened':
        return this.lanes.opened(detached(event));
      case 'found':
      case 'empty':
      case 'searchLost':
      case 'end':
        return this.lanes.copies.take?.(detached(event));
      case 'openFailed':
        return this.lanes.openFailed(event.laneId, event.failure);
      case 'result':
        return this.lanes.result(event.laneId, event.result);
      case 'recovered':
        return this.lanes.recoveredWith(event.segmentId, detached(event.recovery));
      case 'limit':
        this.state.limit = event;
        return;
      case 'granted':
        return this.planner.granted();
      case 'written':
        return this.takeWritten(event.isShared === true);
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
      case 'store':
        return this.state.cursor.writeSoon();
      case 'pause':
        this.state.isPaused = true;
        return this.planner.release();
      case 'resume':
        this.state.isPaused = false;
        return this.lanes.pumpAll();
      case 'stop':
        if (this.state.start.notesCatchUp) this.state.cursor.writeSoon();
        this.state.phase = this.state.phase === 'waiting' ? 'stopped' : 'stopping';
        if (this.isAtRest) this.state.emit({ type: 'stopped' });
        return this.planner.release();
      case 'wake':
        this.wakeAtMs = undefined;
        return;
    }
  }

  private begin(event: Extract<SegmentEvent, { type: 'start' }>): void {
    const { acknowledged, isRebuilt = false, onlyMarkers, isLastCopied } = event;
    if (this.state.phase !== 'waiting') return;
    if (isRebuilt && this.lanes.copies.dropsRepeats) {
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
    if (onlyMarkers === true) return this.gaps.passMarkers(acknowledged);
    this.state.cursor.omit(acknowledged);
    this.state.cursor.advance(acknowledged, 1, this.state.nowMs);
    if (this.state.start.record.session <= 1) return;
    // The source has deleted entries before they were replicated, because of a TTL or an eviction.
    this.state.passedOver();
    const doubt =
      'a process has ended without storing its progress, or a restore has undone it. The last of them is copied, and probably all';
    this.gaps.reportLoss(settled, acknowledged, isLastCopied ? doubt : undefined);
  }

  private takeLayout(layout: RemoteTopicLayout): void {
    const isNewer = this.remote === undefined || layout.epoch > this.remote.epoch;
    const { record, supports } = this.state.start;
    // The copies before the cursor were deleted with the remote topic. A remote with dedup windows gets them again.
    if (this.remote === undefined && supports.dedup === 'readBack' && isRemoteReplaced(layout, record))
      this.state.cursor.omit(record.settled);
    this.remote = layout;
    this.lanes.setLayout(layout);
    if (isNewer) for (const record of this.state.held) this.state.release(record);
  }

  private takeRead(read: Extract<SegmentEvent, { type: 'read' }>): void {
    const { cursor, window } = this.state;
    if (read.gap !== undefined && this.reading.isForNew(read.readId)) this.gaps.passGap(read.gap.upTo, read.gap.loss);
    const own = this.reading.arrived(read, this.state.retryAt, (record) => this.gaps.lose(record));
    this.hasRead = true;
    const { readFrom } = cursor;
    let passed: SourcePosition | undefined;
    for (const { position, bytes } of own) {
      if (hasReached(readFrom, position)) passed = position;
      else window.add(position, bytes);
    }
    // The source deleted these entries while the read was in flight, and the cursor has already moved past them.
    if (passed !== undefined) this.gaps.reportLoss(undefined, passed);
  }

  /** A refusal ends when its lane has opened, or is not needed any more. */
  private endRefusal(): void {
    const reason = this.state.stopReason?.reason;
    if (reason !== 'unauthorized' && reason !== 'unsupported') return;
    const isRefused = [...this.lanes.bySegment.values()].some(({ failure }) => failure?.type === reason);
    if (!isRefused) this.state.stopReason = undefined;
  }

  private takeWritten(isShared: boolean): void {
    const record = this.state.cursor.written(isShared);
    if (record === undefined || isShared) return;
    this.lanes.copies.written?.(record);
    if (record.settled !== undefined) this.state.emit({ type: 'acknowledge', position: record.settled });
    for (const held of this.state.held) if (this.state.cursor.isSkipped(held.position)) this.state.release(held);
    if (!record.drained) return;
    this.lanes.closeAll();
    this.state.phase = 'drained';
    this.state.emit({ type: 'drained' });
  }

  private takeSkip(position: SourcePosition): void {
    const isHeld = this.state.allHeld().some((record) => isSameEntry(record.position, position));
    if (isHeld) this.state.cursor.skip(position);
  }

  /** Runs the read, send and cursor-write steps in a loop until none of them can make progress. */
  private advance(): void {
    do this.runOnce();
    while (this.state.needsAnotherRun && !this.isAtRest);
  }

  private runOnce(): void {
    if (this.state.phase === 'running' && !this.state.isPaused) {
      this.expiry.expire();
      this.lanes.copies.openAhead?.();
      this.waitingFor = this.planner.plan(this.remote);
      if (this.reading.ended && this.planner.isAtEnd) this.chunking.ended();
    }
    this.endRefusal();
    this.planner.releaseUnused();
    this.moveCursor();
    this.gaps.storeLoss();
    if (this.mayRead) this.read();
    this.write();
    this.setTimer();
    if (this.state.phase === 'stopping' && this.lanes.inFlight === 0 && this.state.cursor.isClean) {
      this.lanes.closeAll();
      this.state.phase = 'stopped';
      this.state.emit({ type: 'stopped' });
    }
  }

  private moveCursor(): void {
    const before = this.state.window.size;
    const { found, cursor, nowMs } = this.state;
    const { hasCopies } = found;
    const last = this.state.window.trim((position, { original, isLeftOut }) => {
      if (hasCopies) found.passed(position);
      if (!isLeftOut) cursor.owed.add(position);
      if (original === undefined) cursor.copyRuns.interrupt(position);
      else cursor.copyRuns.addCopy(position, original, nowMs);
    });
    if (last !== undefined) {
      const settled = last.position;
      this.state.cursor.advance(settled, before - this.state.window.size, this.state.nowMs, last.publishTimeMs);
      this.state.found.settledTo(settled);
      this.lanes.copies.settledTo?.(settled);
    }
    const isAtEnd = this.reading.ended && this.state.window.size === 0 && this.lanes.isIdle;
    if (isAtEnd && this.state.phase === 'running' && (!this.state.mustSupersede || this.hasSuperseded()))
      this.state.cursor.drain();
  }

  /**
   * True if previous processes are fenced: this process has the exclusive producer on every remote segment that it may send to.
   * A previous process then cannot deliver an entry that this process has skipped.
   */
  private hasSuperseded(): boolean {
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
    const { isClear = false } = this.lanes.copies;
    if ((isClear && !this.isClear) || (phase === 'stopping' && !cursor.isClean)) cursor.writeSoon();
    this.isClear = isClear;
    const isWaiting = window.size === 0 && !isPaused && this.hasRead && this.reading.retryReason === undefined;
    if (start.notesCatchUp && isWaiting) cursor.caughtUpAtMs = Math.floor(this.state.timeOfDayMs);
    const record = this.state.cursor.due(this.state.nowMs, this.lanes.copies, window.passedBytes);
    if (record !== undefined) this.state.emit({ type: 'write', record });
  }

  private setTimer(): void {
    this.state.needsAnotherRun = false;
    let next = earlier(this.lanes.due(), this.state.cursor.nextAtMs);
    // Schedule a read retry only while reading is allowed. Otherwise, the overdue timer would fire in a busy loop.
    if (this.mayRead) next = earlier(next, this.reading.retryAtMs);
    next = earlier(next, this.planner.due());
    if (!this.chunking.isEmpty) {
      const awaitsEntries = this.mayRead && this.reading.awaitsNew;
      next = earlier(next, this.chunking.due({ isPlanned: this.planner.isAtEnd, awaitsEntries }));
    }
    if (this.state.held.size > 0) next = earlier(next, this.expiry.heldUntil());
    next = earlier(next, this.state.retryHeld());
    next = earlier(next, this.expiry.nextExpiryMs());
    next = earlier(next, this.lanes.copies.closeQuiet?.());
    if (next === undefined || (this.wakeAtMs !== undefined && this.wakeAtMs <= next)) return;
    this.wakeAtMs = next;
    this.state.emit({ type: 'wake', atMs: next });
  }
}
