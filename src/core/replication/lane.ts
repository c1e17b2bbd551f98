/**
 * A send queue ("lane") from one source segment to one remote segment. It sends entries in the order of their source positions.
 * After a failure, it sends no later entry until the failed one is stored or skipped.
 */
import { comparePositions } from '../dedup/index.js';
import type { SourcePosition } from '../entry/index.js';
import { show } from '../errors.js';
import type { HashRange } from '../ring/index.js';
import type { Candidate } from './checkpoints.js';
import type { DuplicateCause } from './counters.js';
import { hasReached } from './cursor.js';
import type { LaneSend } from './entry-record.js';
import type { Failure } from './failures.js';
import { Fifo } from './fifo.js';
import type { FoundCopy } from './found.js';
import type { LaneReport } from './segment-events.js';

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
  /** The last source entry that was sent with the current producer. */
  lastSent: SourcePosition | undefined;
  /** In the state `naming`: the checkpoint that has to be persisted. */
  awaited: SourcePosition | undefined;
  /** The time at which a failed lane reopens its producer. Undefined in all other lane states. */
  retryAtMs: number | undefined;
  /** The last failure to send or to open a producer. Undefined after a producer was opened successfully. */
  failure: Failure | undefined;

  /** The highest source position enqueued in this lane, including sends that have completed. */
  private highest: SourcePosition | undefined;
  private highestStored: SourcePosition | undefined;
  /**
   * The places in the remote segment after the checkpoint, in the order of that segment. Every copy of an unsettled entry that
   * lies before the last of them is one of them, so the checkpoint passes them one by one.
   */
  private candidates = new Fifo<Candidate>();
  private settledAt: SourcePosition | undefined;

  constructor(
    readonly segmentId: number,
    readonly range: HashRange,
    checkpoint: SourcePosition | undefined,
  ) {
    this.settledAt = checkpoint;
  }

  get state(): LaneState {
    return this.current;
  }

  open(laneId: number): void {
    this.enter('opening');
    this.laneId = laneId;
    this.lastSent = undefined;
    // The read-back finds the copies after the checkpoint again.
    this.candidates = new Fifo();
  }

  awaitCheckpoint(): void {
    this.enter('naming');
    this.awaited = this.settledAt;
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

  /** True if the lane has nothing to send, and the cursor `settled` has passed every entry with a copy in its remote segment. */
  isSettled(settled: SourcePosition | undefined): boolean {
    return this.current === 'open' && this.isIdle && this.candidates.size === 0 && hasReached(settled, this.lastSent);
  }

  get checkpoint(): SourcePosition | undefined {
    return this.settledAt;
  }

  /**
   * Notes copies that were read back. A copy does not name its source segment, so the checkpoint waits for the cursor at each of
   * them, also at those of other source segments.
   */
  found(copies: readonly FoundCopy[]): void {
    for (const { position, at } of copies) this.storedAt(position, at);
  }

  /** Call this when a producer has opened, and its remote segment was searched up to its last position `end`. */
  searchedTo(end: SourcePosition | undefined): void {
    this.hasUnknownOutcome = false;
    if (end === undefined) return;
    // A checkpoint beyond the end of the remote segment predates a recreation of the remote topic, so discard it.
    if (this.settledAt !== undefined && comparePositions(this.settledAt, end) > 0) this.settledAt = undefined;
    this.candidates.push({ at: end, until: undefined });
  }

  /** Advances the lane's checkpoint to the remote position `at`. Never moves the checkpoint backwards. */
  advanceTo(at: SourcePosition): void {
    if (this.settledAt === undefined || comparePositions(at, this.settledAt) > 0) this.settledAt = at;
  }

  storedAt(position: SourcePosition | undefined, at: SourcePosition): void {
    this.candidates.push({ at, until: position });
  }

  /** Call this when the cursor moves to `position`. Advances the checkpoint over the copies of entries that are now settled. */
  settledTo(position: SourcePosition | undefined): void {
    const { candidates } = this;
    for (let { first } = candidates; first !== undefined; first = candidates.first) {
      if (!hasReached(position, first.until)) return;
      this.advanceTo(first.at);
      candidates.shift();
    }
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
