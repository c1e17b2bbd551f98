/**
 * Manages the lanes of one source segment, including send failures and sealed remote segments. To preserve key order, a lane
 * starts only when no earlier message with the same keys can still arrive in another remote segment.
 */
import type { SourcePosition } from '../entry/index.js';
import { isLegacy, type Segment } from '../layout/index.js';
import { overlaps } from '../ring/index.js';
import type { CheckpointTable } from './checkpoints.js';
import type { Chunking } from './chunking.js';
import { type Checkpoints, hasReached } from './cursor.js';
import type { EntryRecord, LaneSend, MutableSend } from './entry-record.js';
import { FAILURES, type Failure } from './failures.js';
import { completeCopies, type FoundCopy } from './found.js';
import { describe, Lane } from './lane.js';
import { LaneCheckpoints } from './lane-checkpoints.js';
import { Recoveries } from './recoveries.js';
import type { RemoteTopicLayout, SendResult } from './remote-values.js';
import type { LaneStop, Recovery, SegmentEvent } from './segment-events.js';
import type { SegmentState } from './segment-state.js';
import { SendResults } from './send-results.js';
import type { StopReason } from './stop-reasons.js';

export class Lanes {
  private readonly lanes = new Map<number, Lane>();
  private readonly byId = new Map<number, Lane>();
  readonly checkpoints: LaneCheckpoints;
  private readonly table: CheckpointTable;
  private readonly results: SendResults;
  private readonly recoveries: Recoveries;
  private layout: RemoteTopicLayout | undefined;
  private nextLaneId = 1;
  /** False if no retry is scheduled, which saves a scan of all lanes. */
  private mayHaveTimers = false;

  constructor(
    private readonly state: SegmentState,
    private readonly chunking: Chunking,
  ) {
    this.recoveries = new Recoveries(state, (segmentId) => this.askRecovery(segmentId));
    this.checkpoints = new LaneCheckpoints(state, this.lanes, this.recoveries);
    this.table = this.checkpoints.table;
    this.results = new SendResults(state, chunking, this);
  }

  all(): IterableIterator<Lane> {
    return this.lanes.values();
  }

  get isIdle(): boolean {
    for (const lane of this.lanes.values()) if (!lane.isIdle) return false;
    return true;
  }

  get inFlight(): number {
    let sum = 0;
    for (const lane of this.lanes.values()) sum += lane.inFlight.size;
    return sum;
  }

  setLayout(layout: RemoteTopicLayout): void {
    this.checkpoints.setLayout(layout);
    this.layout = layout;
    for (const lane of [...this.lanes.values()]) {
      if (!this.isActive(lane.segmentId)) this.close(lane);
    }
    if (this.state.mayRest) for (const segment of layout.segments.values()) this.noteIfUnused(segment);
  }

  /** A remote segment without copies needs no lane until an entry goes there. If it is sealed, it needs no question either. */
  private noteIfUnused({ segmentId, state }: Segment): void {
    const { table, recoveries } = this;
    if (this.lanes.has(segmentId) || recoveries.isDone(segmentId) || !this.checkpoints.knowsCopies(segmentId)) return;
    table.markUnused(segmentId);
    if (state === 'active' || recoveries.isOpen(segmentId)) return;
    if (table.drop(segmentId)) this.state.cursor.writeSoon();
    this.forget(segmentId);
  }

  /**
   * Opens the lane to a remote segment before an entry needs it, unless the segment is unused. That locks out earlier processes,
   * and records a checkpoint, without which the pin could not advance.
   */
  prepare(segment: Segment): void {
    // Checking the gate searches the sealed segments to which an earlier process may have sent.
    if (this.table.isUnused(segment.segmentId)) this.isGateOpen(segment);
    else this.openIfGated(this.lane(segment), segment);
  }

  private openIfGated(lane: Lane, segment: Segment): void {
    if (lane.state === 'gated' && this.isGateOpen(segment)) this.open(lane);
  }

  /** Takes the answer that a lane's remote segment has no entry. Every process writes a barrier before it sends, so none has sent. */
  empty(laneId: number): void {
    const lane = this.byId.get(laneId);
    if (lane?.state !== 'opening') return;
    this.byId.delete(laneId);
    this.rest(lane);
    this.checkpoints.complete();
  }

  /** Closes the lanes that no entry has needed for `restMs`. Returns the time at which the next one may close. */
  restQuiet(): number | undefined {
    const { mayRest, phase, options, cursor, nowMs } = this.state;
    if (!mayRest || phase !== 'running') return undefined;
    let next: number | undefined;
    for (const lane of this.lanes.values()) {
      if (!lane.isSettled(cursor.settled)) continue;
      const atMs = (lane.neededAtMs ?? Number.NEGATIVE_INFINITY) + (options.restMs ?? 0);
      if (atMs > nowMs) next = Math.min(next ?? atMs, atMs);
      else this.rest(lane);
    }
    return next;
  }

  private rest(lane: Lane): void {
    const { segmentId, checkpoint } = lane;
    this.drop(lane);
    this.lanes.delete(segmentId);
    if (checkpoint !== undefined) this.table.advance(segmentId, checkpoint);
    this.table.markUnused(segmentId);
    this.state.needsAnotherRun = true;
  }

  /**
   * Returns the lane to a remote segment, or undefined if the lane is not ready for entries. Also opens the lane if needed,
   * unless its messages could overtake those sent to an older remote segment.
   */
  ready(segment: Segment): Lane | undefined {
    const lane = this.lane(segment);
    lane.neededAtMs = this.state.nowMs;
    this.openIfGated(lane, segment);
    return lane.wasOpen && lane.state !== 'closing' && lane.state !== 'recovering' ? lane : undefined;
  }

  /** Returns a human-readable reason why the lane to a remote segment cannot send yet. */
  reason(segment: Segment): string {
    const lane = this.lanes.get(segment.segmentId);
    if (lane === undefined) return 'not opened yet';
    if (lane.failure !== undefined) return `${lane.state}: ${describe(lane.failure)}`;
    if (lane.state !== 'gated') return lane.state;
    return this.recoveries.reason ?? 'waits for results from the sealed segments before it';
  }

  enqueue(lane: Lane, send: LaneSend): void {
    lane.enqueue(send);
    this.pump(lane);
  }

  takeQueued(isTaken: (record: EntryRecord) => boolean): LaneSend[] {
    const taken: LaneSend[] = [];
    for (const { queue } of this.lanes.values()) {
      for (let { first } = queue; first !== undefined && isTaken(first.record); first = queue.first) {
        taken.push(first);
        queue.shift();
      }
    }
    return taken;
  }

  pumpAll(): void {
    for (const lane of this.lanes.values()) this.pump(lane);
  }

  /** Takes a piece of a read-back. Ignores it if the replicator does not wait for that read-back any more. */
  found({ segmentId, laneId, copies }: Extract<SegmentEvent, { type: 'found' }>): void {
    const lane = laneId === undefined ? undefined : this.byId.get(laneId);
    if (lane?.state === 'opening') this.addCopies(lane, copies);
    if (laneId === undefined && this.recoveries.isOpen(segmentId)) this.state.found.addCopies(copies, segmentId);
  }

  private addCopies(lane: Lane, copies: readonly FoundCopy[]): void {
    this.state.found.addCopies(copies, lane.segmentId);
    lane.found(copies);
  }

  opened(event: Extract<SegmentEvent, { type: 'opened' }>): void {
    const lane = this.byId.get(event.laneId);
    if (lane?.state !== 'opening') return;
    const { watermark, copies = [], end, lastPosition } = event;
    lane.failure = undefined;
    if (watermark !== undefined) this.addWatermark(lane.segmentId, watermark);
    if (!this.state.isReadBack) {
      this.began(lane);
      return;
    }
    // Replan the queued sends, because the copies just read back may show that the remote already has some of their messages.
    for (const send of lane.takeAll()) this.state.replan(send);
    // A copy of a position after the end of the source segment comes from another source segment.
    const mayBeOwn = copies.filter(({ position }) => hasReached(lastPosition, position));
    this.addCopies(lane, mayBeOwn);
    lane.searchedTo(end);
    lane.settledTo(this.state.cursor.settled);
    this.checkpoints.use(lane);
    this.table.markSearched(lane.segmentId);
    this.checkpoints.complete();
    // Persist a lane's first checkpoint before sending, so that a restarted replicator knows where to search. If the lane has no
    // checkpoint yet, that replicator searches the whole remote segment, and sending can start.
    const isNamed = this.state.mayRest ? lane.wasOpen : this.table.get(lane.segmentId) !== undefined;
    if (isNamed || lane.checkpoint === undefined) {
      this.began(lane);
      return;
    }
    lane.awaitCheckpoint();
    this.state.cursor.writeSoon();
  }

  /** Call this when a cursor record is persisted. Starts the lanes that were waiting for that write. */
  checkpointsWritten({ checkpoints, readBack }: Checkpoints): void {
    for (const [segmentId, at] of checkpoints) {
      const lane = this.lanes.get(segmentId);
      if (lane?.checkpoint !== undefined) this.table.advance(segmentId, lane.checkpoint);
      if (lane?.state === 'naming' && readBack !== 'nothing' && hasReached(at, lane.awaited)) this.began(lane);
    }
    this.checkpoints.complete();
  }

  private began(lane: Lane): void {
    lane.begin();
    this.pump(lane);
  }

  openFailed(laneId: number, failure: Failure | LaneStop): void {
    const lane = this.byId.get(laneId);
    if (lane?.state !== 'opening') return;
    this.byId.delete(laneId);
    if (isStop(failure)) this.stopFor(failure);
    else this.fail(lane, failure);
  }

  private stopFor({ type, reason }: LaneStop): void {
    this.state.stop(type === 'superseded' ? 'fenced' : type, reason);
  }

  result(laneId: number, result: SendResult): void {
    const lane = this.byId.get(laneId);
    if (lane === undefined) return;
    if (lane.ignored > 0) {
      lane.ignored--;
      this.pump(lane);
      return;
    }
    const send = lane.inFlight.shift();
    if (send === undefined) return;
    this.results.take(lane, send, result);
    if (lane.state === 'closing') this.finishClosing(lane);
    else this.pump(lane);
  }

  fail(lane: Lane, failure: Failure): void {
    const { answer } = FAILURES[failure.type];
    lane.failure = failure;
    if (answer === 'replan') return this.close(lane);
    // Failures that need an operator are retried at the maximum backoff.
    const retryAtMs = this.state.retryAt(answer === 'stop' ? Number.POSITIVE_INFINITY : lane.failures++);
    if (lane.state === 'closing') {
      // The outcome of the in-flight sends is unknown, so the sealed remote segment must be asked later which entries it stored.
      lane.hasUnknownOutcome = true;
      return;
    }
    if (answer === 'stop') this.state.stop(failure.type as StopReason, failure.reason);
    // If the producer name is in use, another process may have taken over the source segment. A cursor write tests this: after a
    // takeover, the cursor store rejects the write, and this process stops instead of retrying forever.
    if (failure.type === 'fenced') this.state.cursor.writeSoon();
    this.reopen(lane, retryAtMs);
  }

  /** Closes the producer, and opens a new one at the given time. */
  reopen(lane: Lane, atMs: number): void {
    this.drop(lane);
    lane.rewind('ambiguous');
    lane.fail(atMs);
    this.mayHaveTimers = true;
  }

  private drop(lane: Lane): void {
    if (this.byId.delete(lane.laneId)) this.state.emit({ type: 'close', laneId: lane.laneId });
    lane.ignored = 0;
  }

  private open(lane: Lane): void {
    lane.open(this.nextLaneId++);
    this.byId.set(lane.laneId, lane);
    const checkpoint = lane.checkpoint;
    // A barrier in an empty topic would keep its first consumer from registering a schema.
    const isAhead = this.state.mayRest && lane.neededAtMs === undefined && checkpoint === undefined && !lane.wasOpen;
    const search = { ...this.checkpoints.searchOf(lane.segmentId), ...(isAhead ? { unlessEmpty: true as const } : {}) };
    this.state.emit({ type: 'open', laneId: lane.laneId, ...search, checkpoint });
  }

  private pump(lane: Lane): void {
    if (lane.state !== 'open' || !this.state.maySend) return;
    const { failStop } = this.state.start.supports;
    while (lane.queue.size > 0 && (failStop || (lane.inFlight.size === 0 && lane.ignored === 0))) {
      const send = lane.queue.shift() as LaneSend;
      this.setPositions(lane, send.send);
      if (this.state.isReadBack) this.checkpoints.sent(send.record.position);
      lane.lastSent = send.record.position;
      lane.inFlight.push(send);
      lane.previous = send.send.position;
      this.state.emit({ type: 'send', laneId: lane.laneId, send: send.send });
    }
  }

  /** Sets the positions that the remote uses to detect gaps and duplicates. They can change while a send is queued. */
  private setPositions({ segmentId, previous }: Lane, send: MutableSend): void {
    send.previous = previous;
    const completeTo = this.chunking.completeTo(segmentId, send.position);
    if (completeTo !== undefined) send.completeTo = completeTo;
    else if (send.completeTo !== undefined) delete send.completeTo;
  }

  /** Closes the lane to a sealed remote segment. */
  private close(lane: Lane): void {
    if (lane.state === 'recovering') return;
    if (lane.state !== 'closing') {
      const wasOpen = lane.state === 'open';
      // Reroute the queued entries, because their remote segment is sealed.
      for (const send of lane.queue.takeAll()) this.state.replan(send);
      lane.close();
      if (!wasOpen) this.drop(lane);
    }
    if (lane.failure?.type === 'sealed') {
      // Once a send fails because the remote segment is sealed, all later sends will fail too, so reroute them now.
      for (const send of lane.takeAll()) this.state.replan(send);
      this.drop(lane);
    }
    this.finishClosing(lane);
  }

  private finishClosing(lane: Lane): void {
    const notSent = lane.failure === undefined ? lane.queue.takeAll() : lane.takeAll();
    for (const send of notSent) this.state.replan(send);
    if (lane.inFlight.size > 0 || this.isActive(lane.segmentId)) return;
    this.drop(lane);
    // The chunks of complete messages are found again, the others are sent again.
    if (this.state.found.forgetChunks(lane.segmentId)) lane.hasUnknownOutcome = true;
    // Query which entries the sealed remote segment has stored, unless the outcome of every send is known. If the remote does not
    // deduplicate, always query: the replicator needs the segment's last position as its final checkpoint.
    const isKnown = lane.wasOpen && !lane.hasUnknownOutcome && !this.state.isReadBack;
    if (isKnown) return this.forget(lane.segmentId);
    lane.recover();
    this.recoveries.begin(lane.segmentId);
  }

  private forget(segmentId: number): void {
    const checkpoint = this.lanes.get(segmentId)?.checkpoint;
    if (checkpoint !== undefined) this.table.advance(segmentId, checkpoint);
    this.lanes.delete(segmentId);
    this.table.markUsed(segmentId);
    this.recoveries.finish(segmentId);
    this.chunking.closed(segmentId);
  }

  private askRecovery(segmentId: number): void {
    this.state.emit({
      type: 'recover',
      ...this.checkpoints.searchOf(segmentId),
      checkpoint: this.table.get(segmentId),
    });
  }

  recoveredWith(segmentId: number, recovery: Recovery): void {
    if (!this.recoveries.isOpen(segmentId)) return;
    if (recovery.type === 'failed') {
      this.recoveries.fail(segmentId, recovery.reason);
      this.mayHaveTimers = true;
      return;
    }
    // Losing the pin on a remote segment stops replication, unless that segment was pruned and so has nothing to read back.
    const isPruned = recovery.type === 'pinLost' && this.layout?.segments.has(segmentId) === false;
    if (isStop(recovery) && !isPruned) return this.stopFor(recovery);
    if (recovery.type === 'watermark' && recovery.watermark !== undefined) {
      this.addWatermark(segmentId, recovery.watermark);
    }
    const wasNeverUsed = this.checkpoints.knowsCopies(segmentId) && this.lanes.get(segmentId)?.wasOpen !== true;
    this.forget(segmentId);
    this.table.markSearched(segmentId);
    if (recovery.type !== 'copies') return;
    const { copies, end, lastPosition } = recovery;
    this.state.found.addCopies(completeCopies(copies), segmentId);
    if (end === undefined) return;
    this.table.setEnd(segmentId, { at: end, until: wasNeverUsed ? undefined : lastPosition });
    this.checkpoints.settledTo(this.state.cursor.settled);
  }

  /** Records a remote segment's watermark for its hash range. Skips legacy segments, whose range does not describe their keys. */
  private addWatermark(segmentId: number, watermark: SourcePosition): void {
    const segment = this.layout?.segments.get(segmentId);
    if (segment !== undefined && !isLegacy(segment)) this.state.found.addWatermark(segment.range, watermark);
  }

  /**
   * True if sending to this remote segment cannot reorder messages of a key. This requires that all sends to
   * sealed remote segments with an overlapping hash range have finished with a known outcome.
   */
  private isGateOpen(segment: Segment): boolean {
    // With custom routing, a source segment can contain keys outside its hash range. Earlier messages with such a key may be in
    // any sealed remote segment. To preserve order, send these keys only after all lanes to sealed segments have closed.
    const isAside = !this.state.touchesSource(segment);
    const isBefore = (other: { readonly range: Segment['range'] }) => isAside || overlaps(other.range, segment.range);
    for (const lane of this.lanes.values()) {
      if (lane.segmentId !== segment.segmentId && !this.isActive(lane.segmentId) && isBefore(lane)) return false;
    }
    let isOpen = true;
    for (const sealed of this.layout?.segments.values() ?? []) {
      if (sealed.state !== 'sealed' || this.recoveries.isDone(sealed.segmentId)) continue;
      if (!isBefore(sealed) || !this.state.touchesSource(sealed)) continue;
      isOpen = false;
      this.recoveries.begin(sealed.segmentId);
    }
    return isOpen;
  }

  /** Runs the retries that are due, and returns the time of the next retry. */
  due(): number | undefined {
    if (!this.mayHaveTimers) return undefined;
    this.mayHaveTimers = false;
    const { nowMs } = this.state;
    let next: number | undefined;
    const retryLater = (atMs: number) => {
      this.mayHaveTimers = true;
      next = next === undefined ? atMs : Math.min(next, atMs);
    };
    for (const lane of this.lanes.values()) {
      if (lane.state !== 'failed' || lane.retryAtMs === undefined) continue;
      if (!this.state.maySend) {
        this.mayHaveTimers = true;
        continue;
      }
      if (lane.retryAtMs > nowMs) retryLater(lane.retryAtMs);
      else this.open(lane);
    }
    this.recoveries.retryDue(retryLater);
    return next;
  }

  /** Other lanes find a lost pin when they open. One that waits for the pin to leave a quota would wait forever. */
  searchLost(segmentId: number, reason: string): void {
    if (this.lanes.get(segmentId)?.failure?.type === 'throttled') this.state.stop('pinLost', reason);
  }

  closeAll(): void {
    for (const lane of this.lanes.values()) this.drop(lane);
    this.lanes.clear();
  }

  private lane(segment: Segment): Lane {
    const { segmentId, range } = segment;
    let lane = this.lanes.get(segmentId);
    if (lane === undefined) {
      lane = new Lane(segmentId, range, this.table.isUnused(segmentId) ? undefined : this.table.get(segmentId));
      this.lanes.set(segmentId, lane);
    }
    return lane;
  }

  private isActive(segmentId: number): boolean {
    const segment = this.layout?.segments.get(segmentId);
    return segment !== undefined && segment.state === 'active';
  }
}

function isStop(answer: { readonly type: string }): answer is LaneStop {
  return answer.type === 'superseded' || answer.type === 'pinLost';
}
