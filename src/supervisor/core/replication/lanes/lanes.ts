/**
 * Manages the lanes of one source segment, including send failures and sealed remote segments. To preserve key order, a lane
 * starts only when no earlier message with the same keys can still arrive in another remote segment.
 */
import type { Segment } from '../../../../modules/layout/index.js';
import { overlaps } from '../../../../modules/ring/index.js';
import type { Chunking } from '../planning/chunking.js';
import { ReadBack } from '../recovery/read-back.js';
import type { LaneControl, Opened, RemoteCopies } from '../recovery/remote-copies.js';
import { SealedQuestions } from '../recovery/sealed-questions.js';
import { Watermarks } from '../recovery/watermarks.js';
import type { RemoteTopicLayout, SendResult } from '../remote-values.js';
import type { EntryRecord, LaneSend, MutableSend } from '../segment/entry-record.js';
import type { LaneStop, Recovery } from '../segment/segment-events.js';
import type { SegmentState } from '../segment/segment-state.js';
import type { StopReason } from '../stop-reasons.js';
import { FAILURES, type Failure } from './failures.js';
import { describe, Lane } from './lane.js';
import { SendResults } from './send-results.js';

export class Lanes implements LaneControl {
  readonly bySegment = new Map<number, Lane>();
  readonly copies: RemoteCopies;
  readonly questions: SealedQuestions;
  private readonly byId = new Map<number, Lane>();
  private readonly results: SendResults;
  private layout: RemoteTopicLayout | undefined;
  private nextLaneId = 1;
  /** False if no retry is scheduled, which saves a scan of all lanes. */
  private mayHaveTimers = false;

  constructor(
    private readonly state: SegmentState,
    private readonly chunking: Chunking,
  ) {
    this.copies = state.start.supports.dedup === 'readBack' ? new ReadBack(state, this) : new Watermarks(state, this);
    this.questions = new SealedQuestions(state, (id) => state.emit({ type: 'recover', ...this.copies.question(id) }));
    this.results = new SendResults(state, chunking, this.copies, this);
  }

  get isIdle(): boolean {
    for (const lane of this.bySegment.values()) if (!lane.isIdle) return false;
    return true;
  }

  get inFlight(): number {
    let sum = 0;
    for (const lane of this.bySegment.values()) sum += lane.inFlight.size;
    return sum;
  }

  setLayout(layout: RemoteTopicLayout): void {
    this.copies.setLayout(layout);
    this.layout = layout;
    for (const lane of [...this.bySegment.values()]) {
      if (!this.isActive(lane.segmentId)) this.close(lane);
    }
    this.copies.findUnused?.();
  }

  open(segment: Segment): Lane {
    const lane = this.lane(segment);
    if (lane.state === 'gated' && this.isGateOpen(segment)) this.openProducer(lane);
    return lane;
  }

  opening(laneId: number | undefined): Lane | undefined {
    const lane = laneId === undefined ? undefined : this.byId.get(laneId);
    return lane?.state === 'opening' ? lane : undefined;
  }

  remove(lane: Lane, hasProducer: boolean): void {
    if (!hasProducer) this.byId.delete(lane.laneId);
    this.drop(lane);
    this.bySegment.delete(lane.segmentId);
  }

  /**
   * Returns the lane to a remote segment, or undefined if the lane is not ready for entries. Also opens the lane if needed,
   * unless its messages could overtake those sent to an older remote segment.
   */
  ready(segment: Segment): Lane | undefined {
    const lane = this.lane(segment);
    lane.neededAtMs = this.state.nowMs;
    if (lane.state === 'gated') this.open(segment);
    return lane.wasOpen && lane.state !== 'closing' && lane.state !== 'recovering' ? lane : undefined;
  }

  /** Returns a human-readable reason why the lane to a remote segment cannot send yet. */
  reason(segment: Segment): string {
    const lane = this.bySegment.get(segment.segmentId);
    if (lane === undefined) return 'not opened yet';
    if (lane.failure !== undefined) return `${lane.state}: ${describe(lane.failure)}`;
    if (lane.state !== 'gated') return lane.state;
    return this.questions.reason ?? 'waits for results from the sealed segments before it';
  }

  enqueue(lane: Lane, send: LaneSend): void {
    lane.enqueue(send);
    this.pump(lane);
  }

  takeQueued(isTaken: (record: EntryRecord) => boolean): LaneSend[] {
    const taken: LaneSend[] = [];
    for (const { queue } of this.bySegment.values()) {
      for (let { first } = queue; first !== undefined && isTaken(first.record); first = queue.first) {
        taken.push(first);
        queue.shift();
      }
    }
    return taken;
  }

  pumpAll(): void {
    for (const lane of this.bySegment.values()) this.pump(lane);
  }

  opened(event: Opened): void {
    const lane = this.opening(event.laneId);
    if (lane === undefined) return;
    // The remote is back, and it may have been the reason why the cursor could not be stored.
    if (lane.failure !== undefined) this.state.cursor.retryNow();
    lane.failure = undefined;
    if (this.copies.opened(lane, event)) this.begin(lane);
  }

  begin(lane: Lane): void {
    lane.begin();
    this.pump(lane);
  }

  openFailed(laneId: number, failure: Failure | LaneStop): void {
    const lane = this.opening(laneId);
    if (lane === undefined) return;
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

  private openProducer(lane: Lane): void {
    lane.open(this.nextLaneId++);
    this.byId.set(lane.laneId, lane);
    this.state.emit({ type: 'open', laneId: lane.laneId, ...this.copies.question(lane.segmentId, lane) });
  }

  private pump(lane: Lane): void {
    if (lane.state !== 'open' || !this.state.maySend || this.state.hasUnstoredLoss) return;
    const { failStop } = this.state.start.supports;
    while (lane.queue.size > 0 && (failStop || (lane.inFlight.size === 0 && lane.ignored === 0))) {
      const send = lane.queue.shift() as LaneSend;
      this.setPositions(lane, send.send);
      this.copies.sent?.(lane, send.record.position);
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
    if (completeTo !== undefined && this.copies.dropsRepeats)
      send.incomplete = this.chunking.incomplete(segmentId, send.position);
    else if (send.incomplete !== undefined) delete send.incomplete;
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
    const isKnown = lane.wasOpen && !lane.hasUnknownOutcome && this.copies.dropsRepeats;
    if (isKnown) return this.forget(lane.segmentId);
    lane.recover();
    this.questions.begin(lane.segmentId);
  }

  forget(segmentId: number): void {
    this.copies.ended?.(segmentId);
    this.bySegment.delete(segmentId);
    this.questions.finish(segmentId);
    this.chunking.closed(segmentId);
  }

  recoveredWith(segmentId: number, recovery: Recovery): void {
    if (!this.questions.isOpen(segmentId)) return;
    if (recovery.type === 'failed') {
      this.questions.fail(segmentId, recovery.reason);
      this.mayHaveTimers = true;
      return;
    }
    // Losing the pin on a remote segment stops replication, unless that segment was pruned and so has nothing to read back.
    const isPruned = recovery.type === 'pinLost' && this.layout?.segments.has(segmentId) === false;
    if (isStop(recovery) && !isPruned) return this.stopFor(recovery);
    this.copies.answered(segmentId, recovery);
  }

  /**
   * True if sending to this remote segment cannot reorder messages of a key. This requires that all sends to
   * sealed remote segments with an overlapping hash range have finished with a known outcome.
   */
  isGateOpen(segment: Segment): boolean {
    // With custom routing, a source segment can contain keys outside its hash range. Earlier messages with such a key may be in
    // any sealed remote segment. To preserve order, send these keys only after all lanes to sealed segments have closed.
    const isAside = !this.state.touchesSource(segment);
    const isBefore = (other: { readonly range: Segment['range'] }) => isAside || overlaps(other.range, segment.range);
    for (const lane of this.bySegment.values()) {
      if (lane.segmentId !== segment.segmentId && !this.isActive(lane.segmentId) && isBefore(lane)) return false;
    }
    let isOpen = true;
    for (const sealed of this.layout?.segments.values() ?? []) {
      if (sealed.state !== 'sealed' || this.questions.isAnswered(sealed.segmentId)) continue;
      if (!isBefore(sealed) || !this.state.touchesSource(sealed)) continue;
      isOpen = false;
      this.questions.begin(sealed.segmentId);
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
    for (const lane of this.bySegment.values()) {
      if (lane.state !== 'failed' || lane.retryAtMs === undefined) continue;
      if (!this.state.maySend) {
        this.mayHaveTimers = true;
        continue;
      }
      if (lane.retryAtMs > nowMs) retryLater(lane.retryAtMs);
      else this.openProducer(lane);
    }
    this.questions.retryDue(retryLater);
    return next;
  }

  closeAll(): void {
    for (const lane of this.bySegment.values()) this.drop(lane);
    this.bySegment.clear();
  }

  private lane(segment: Segment): Lane {
    const { segmentId, range } = segment;
    let lane = this.bySegment.get(segmentId);
    if (lane === undefined) {
      lane = new Lane(segmentId, range);
      this.bySegment.set(segmentId, lane);
      this.copies.added?.(lane);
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
