/**
 * A send queue ("lane") from one source segment to one remote segment. It sends entries in the order of their source positions.
 * After a failure, it sends no later entry until the failed one is stored or skipped.
 */

import type { SourcePosition } from '../../../../modules/entry/index.js';
import { comparePositions } from '../../../../modules/entry/index.js';
import { show } from '../../../../modules/errors.js';
import { Fifo } from '../../../../modules/fifo.js';
import type { HashRange } from '../../../../modules/ring/index.js';
import type { DuplicateCause } from '../counters.js';
import type { LaneSend } from '../segment/entry-record.js';
import type { LaneReport } from '../segment/segment-events.js';
import type { Failure } from './failures.js';

/**
 * The states of a lane:
 * - `gated`: waits until older remote segments with the same keys can get no more messages.
 * - `opening`: waits for its producer to open.
 * - `naming`: waits until the stored cursor shows that it may send.
 * - `open`: sends entries.
 * - `failed`: backs off before reopening its producer.
 * - `closing`: its remote segment is sealed; waits for the new remote layout and for in-flight sends.
 * - `recovering`: queries which entries the sealed remote segment has stored.
 */
export type LaneState = 'gated' | 'opening' | 'naming' | 'open' | 'failed' | 'closing' | 'recovering';

/** The states that a lane may enter from each state. */
const NEXT_STATES: Readonly<Record<LaneState, readonly LaneState[]>> = {
  gated: ['opening', 'closing'],
  opening: ['naming', 'open', 'failed', 'closing'],
  naming: ['open', 'closing'],
  open: ['failed', 'closing'],
  failed: ['opening', 'closing'],
  closing: ['recovering'],
  recovering: [],
};

export class Lane {
  private current: LaneState = 'gated';
  /** Changes each time the lane opens a producer, so that late responses for an old producer can be ignored. */
  laneId = 0;
  /** True once the lane has opened its first producer. From then on, it queues entries even while it reconnects. */
  wasOpen = false;
  inFlight = new Fifo<LaneSend>();
  queue = new Fifo<LaneSend>();
  /**
   * The source position of the lane's last send. It is attached to the next send, so that the remote can detect a missing entry.
   * Reset when the lane reopens its producer or starts resending.
   */
  previous: SourcePosition | undefined;
  /** Number of upcoming send results to ignore, because their sends were cancelled while in flight. */
  ignored = 0;
  /**
   * True if a send has an unknown outcome, so the remote may have stored the entry. Stays true after a reconnect, because the
   * remote segment may be sealed before the send is retried. Only a read-back ends it.
   */
  hasUnknownOutcome = false;
  failures = 0;
  /** When an entry last needed this lane; undefined if none has. */
  neededAtMs: number | undefined;
  /** The time at which a failed lane reopens its producer. Undefined in all other lane states. */
  retryAtMs: number | undefined;
  /** The last failure to send or to open a producer. Undefined after a producer was opened successfully. */
  failure: Failure | undefined;

  /** The highest source position enqueued in this lane, including sends that have completed. */
  private highest: SourcePosition | undefined;
  private highestStored: SourcePosition | undefined;

  constructor(
    readonly segmentId: number,
    readonly range: HashRange,
  ) {}

  get state(): LaneState {
    return this.current;
  }

  open(laneId: number): void {
    this.enter('opening');
    this.laneId = laneId;
  }

  awaitCheckpoint(): void {
    this.enter('naming');
  }

  begin(): void {
    this.enter('open');
    this.wasOpen = true;
  }

  fail(retryAtMs: number): void {
    this.enter('failed');
    this.retryAtMs = retryAtMs;
  }

  close(): void {
    this.enter('closing');
  }

  recover(): void {
    this.enter('recovering');
  }

  private enter(state: LaneState): void {
    if (!NEXT_STATES[this.current].includes(state)) {
      throw new Error(`the lane to segment ${this.segmentId} cannot go from ${this.current} to ${state}`);
    }
    this.current = state;
    this.retryAtMs = undefined;
  }

  /**
   * Enqueues a send. Throws if source positions do not strictly increase, because the remote would drop an out-of-order entry as
   * a duplicate.
   */
  enqueue(send: LaneSend): void {
    const { position } = send.send;
    if (this.highest !== undefined && comparePositions(position, this.highest) <= 0) {
      throw new Error(`a send at ${show(position)} is not after ${show(this.highest)} in segment ${this.segmentId}`);
    }
    this.highest = position;
    this.queue.push(send);
  }

  stored({ send }: LaneSend): void {
    this.highestStored = send.position;
  }

  get isIdle(): boolean {
    return this.inFlight.size === 0 && this.queue.size === 0;
  }

  /** Moves the in-flight sends back to the front of the queue, to retry them in order. */
  rewind(cause: DuplicateCause): void {
    if (this.inFlight.size > 0) {
      const repeated = this.inFlight.takeAll();
      for (const { record } of repeated) record.repeated ??= cause;
      const waiting = this.queue.takeAll();
      for (const send of repeated) this.queue.push(send);
      for (const send of waiting) this.queue.push(send);
    }
    this.previous = undefined;
  }

  /** Removes and returns all in-flight and queued sends, in order. */
  takeAll(): LaneSend[] {
    this.previous = undefined;
    this.highest = this.highestStored;
    return [...this.inFlight.takeAll(), ...this.queue.takeAll()];
  }

  report(): LaneReport {
    return {
      segmentId: this.segmentId,
      state: this.state,
      inFlight: this.inFlight.size,
      queued: this.queue.size,
      ...(this.failure === undefined ? {} : { failure: describe(this.failure) }),
    };
  }
}

export function describe({ type, reason }: Failure): string {
  return `${type}: ${reason}`;
}
