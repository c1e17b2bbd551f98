/** Tracks how far a source is, and for how long it has not moved. Each figure is true or undefined. */

import { bucketIndex, RING_END } from '../../../modules/ring/index.js';
import { earlier } from '../contract/span.js';
import type { Target } from '../placing/targets.js';
import { OVERDUE_MS } from '../running/forwarding-run.js';

/** The position that one segment has confirmed. */
export interface SegmentPosition extends Target {
  readonly position: bigint;
}

/** A span that a segment had confirmed, and no longer has. */
export interface Loss {
  readonly segmentId: number;
  readonly after: bigint;
  readonly upTo: bigint;
}

export class SourceProgress {
  /** The confirmed positions when the last pipeline ended, in the order of their ranges. A lower answer proves a restore. */
  #segments: readonly Omit<SegmentPosition, 'segmentId'>[];
  #confirmed: bigint | undefined;
  /** The highest `confirmed` since the last restore. A new pipeline can begin before it, and reaching it again is no move. */
  #moved: { readonly to: bigint | undefined; readonly atMs: number };
  /** The last result of `lastPosition`, raised by the reads since. */
  #end: { readonly position: bigint; readonly atMs: number } | undefined;
  /** The first check since the last move that has found the source behind. It is infinite once that stall is reported. */
  #behindSinceMs: number | undefined;

  constructor(
    private readonly clock: { readonly nowMs: number },
    savedCursor: bigint | undefined,
  ) {
    this.#segments = savedCursor === undefined ? [] : [{ range: { start: 0, end: RING_END }, position: savedCursor }];
    this.#moved = { to: undefined, atMs: clock.nowMs };
  }

  /** The destination has all records up to here. */
  get confirmed(): bigint | undefined {
    return this.#confirmed;
  }

  /** The cursor while no pipeline runs. */
  get cursor(): bigint | undefined {
    return lowestPosition(this.#segments);
  }

  get stillMs(): number {
    return this.clock.nowMs - this.#moved.atMs;
  }

  /** The end of the log, unless `lastPosition` has not answered for so long. */
  last(maxAgeMs: number): bigint | undefined {
    const end = this.#end;
    return end !== undefined && this.clock.nowMs - end.atMs <= maxAgeMs ? end.position : undefined;
  }

  takeLastPosition(position: bigint): void {
    this.#end = { position, atMs: this.clock.nowMs };
  }

  /** Takes the figures of the running pipeline. */
  advance(stored: bigint, readTo: bigint): void {
    this.#confirmed = stored;
    if (this.#moved.to === undefined || stored > this.#moved.to) this.#move(stored);
    if (this.#end !== undefined && readTo > this.#end.position) this.#end = { ...this.#end, position: readTo };
  }

  /** Takes the positions of the windows in all segments, with undefined for a missing one. */
  takeWindows(positions: readonly (bigint | undefined)[]): void {
    this.#confirmed = positions.every((position) => position !== undefined) ? positions.reduce(earlier) : undefined;
  }

  /** Takes the position of the window in one segment, which can only lower `confirmed`. */
  takeWindow(position: bigint | undefined): void {
    this.takeWindows([this.#confirmed, position]);
  }

  endPipeline(segments: readonly SegmentPosition[]): void {
    this.#segments = segments;
  }

  /** Compares the segments of a new pipeline with those of the last one. Returns the loss that reaches back furthest. */
  findLoss(segments: readonly SegmentPosition[]): Loss | undefined {
    const starts = this.#segments.slice(1).map(({ range }) => range.start);
    let loss: Loss | undefined;
    for (const { segmentId, range, position } of segments) {
      const overlapping = this.#segments.slice(bucketIndex(starts, range.start), bucketIndex(starts, range.end) + 1);
      const upTo = lowestPosition(overlapping);
      if (upTo === undefined || position >= upTo) continue;
      if (loss === undefined || position < loss.after) loss = { segmentId, after: position, upTo };
    }
    return loss;
  }

  /** Takes a reported loss. Other segments may have lost the same span, which needs no second report. */
  goBack(position: bigint): void {
    this.#segments = this.#segments.map((segment) => ({ ...segment, position: earlier(segment.position, position) }));
    this.takeWindow(position);
    this.#move(position);
  }

  /** Takes the result of a check. Returns true once for each stall. */
  check(isBehind: boolean): boolean {
    if (!isBehind) {
      this.#behindSinceMs = undefined;
      return false;
    }
    this.#behindSinceMs ??= this.clock.nowMs;
    if (this.clock.nowMs - this.#behindSinceMs < OVERDUE_MS) return false;
    this.#behindSinceMs = Number.POSITIVE_INFINITY;
    return true;
  }

  #move(to: bigint): void {
    this.#moved = { to, atMs: this.clock.nowMs };
    this.#behindSinceMs = undefined;
  }
}

function lowestPosition(segments: readonly { readonly position: bigint }[]): bigint | undefined {
  return segments.length === 0 ? undefined : segments.map(({ position }) => position).reduce(earlier);
}
