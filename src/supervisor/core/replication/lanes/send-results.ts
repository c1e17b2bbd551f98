/** Applies the remote's answer to one send: settles its entry, sends it again, plans it anew, or holds it. */

import { count } from '../counters.js';
import type { Chunking } from '../planning/chunking.js';
import type { RemoteCopies } from '../recovery/remote-copies.js';
import type { SendResult } from '../remote-values.js';
import type { LaneSend } from '../segment/entry-record.js';
import type { SegmentState } from '../segment/segment-state.js';
import { FAILURES, type Failure } from './failures.js';
import type { Lane } from './lane.js';

/** What an answer can do to the producer of its lane. */
interface Producers {
  fail(lane: Lane, failure: Failure): void;
  reopen(lane: Lane, atMs: number): void;
}

export class SendResults {
  constructor(
    private readonly state: SegmentState,
    private readonly chunking: Chunking,
    private readonly copies: RemoteCopies,
    private readonly lanes: Producers,
  ) {}

  take(lane: Lane, send: LaneSend, result: SendResult): void {
    switch (result.type) {
      case 'stored':
        if (result.at !== undefined) this.copies.stored?.(lane, send.record.position, result.at);
        lane.failures = 0;
        lane.stored(send);
        return this.stored(send, 'stored');
      case 'duplicate':
        lane.failures = 0;
        lane.stored(send);
        return this.stored(send, 'duplicate');
      case 'partial':
        return this.takePartial(lane, send, result.partial);
      case 'gap':
        // The remote is missing the previous entry, so resend all in-flight entries.
        lane.ignored += lane.inFlight.size;
        this.putBack(lane, send);
        return lane.rewind('rewind');
      default:
        return this.takeFailure(lane, send, result);
    }
  }

  private stored(send: LaneSend, how: 'stored' | 'duplicate'): void {
    const { record, rectangle } = send;
    const { head, payload } = send.send.buffers;
    const bytes = head.length + payload.length;
    const { counters } = this.state.start;
    if (how === 'duplicate') count(counters.duplicates, record.repeated ?? 'restart');
    else if (rectangle === undefined) {
      counters.verbatimEntries++;
      counters.verbatimBytes += bytes;
    } else {
      counters.parts++;
      counters.rebatchedBytes += bytes;
    }
    this.state.forgetSend(send);
    if (rectangle !== undefined) {
      record.done ??= [];
      record.done.push(rectangle);
    }
    if (record.sends.length > 0 || record.needsPlan) return;
    if (record.message === undefined) this.state.settle(record);
    else this.chunking.stored(record, record.message);
  }

  /**
   * Handles the remote's response that it already has some messages of a batch: those with bucket hashes up to `partial`. Resends
   * the rest of the batch, and then all later entries.
   */
  private takePartial(lane: Lane, send: LaneSend, partial: number): void {
    const { record, rectangle } = send;
    record.done ??= [];
    const portion = rectangle ?? { range: lane.range, buckets: { start: 0, end: partial }, unkeyed: true };
    record.done.push({ ...portion, buckets: { start: portion.buckets.start, end: partial } });
    this.state.replan(send);
    this.beginAnew(lane);
  }

  private takeFailure(lane: Lane, send: LaneSend, failure: Failure): void {
    const { doubt, answer } = FAILURES[failure.type];
    lane.hasUnknownOutcome ||= doubt || !this.copies.dropsRepeats;
    if (answer === 'hold') {
      const { type, reason } = failure as Extract<Failure, { type: 'rejected' | 'tooLarge' }>;
      this.state.replan(send);
      // Hold the rejected entry, unless an operator has already skipped it (a batch sent in parts can be rejected repeatedly).
      if (!this.state.cursor.isSkipped(send.record.position)) this.state.hold(send.record, type, reason);
      return this.beginAnew(lane);
    }
    this.putBack(lane, send);
    this.lanes.fail(lane, failure);
  }

  /** After the remote refuses a send, cancels and reroutes the lane's later sends, which would be refused as out of sequence. */
  private beginAnew(lane: Lane): void {
    lane.ignored += lane.inFlight.size;
    for (const send of lane.takeAll()) this.state.replan(send);
    // Sends that were cancelled in flight may still have been stored. If the remote does not deduplicate, reopen the lane:
    // opening reads the remote segment to find out which entries need no resend.
    if (!this.copies.dropsRepeats && lane.state !== 'closing') this.lanes.reopen(lane, this.state.nowMs);
  }

  private putBack(lane: Lane, send: LaneSend): void {
    const following = lane.inFlight.takeAll();
    lane.inFlight.push(send);
    for (const other of following) lane.inFlight.push(other);
  }
}
