/**
 * Simulates the cluster during planning: the active segments after each operation, with the ids that the cluster will give them.
 * As on an unmodified Pulsar broker, a split halves the number of buckets, and a merge adds the numbers of both segments.
 */

import type { Layout } from '../../modules/layout/index.js';
import { dividedCount, summedCount } from '../../modules/layout/index.js';
import { cutRange, equalWidthSplits, type HashRange, midpoint, unionBoundaries } from '../../modules/ring/index.js';
import { goalSplits } from './goal.js';

/** One layout operation of a cluster. It raises the epoch by one, and gives new segments the next ids in range order. */
export type Operation =
  /** Splits the segment at its midpoint. */
  | { readonly type: 'split'; readonly segmentId: number }
  | { readonly type: 'merge'; readonly leftId: number; readonly rightId: number }
  /** Divides the segment into `buckets` buckets of equal width. */
  | { readonly type: 'rebucket'; readonly segmentId: number; readonly buckets: number };

export interface PlannedSegment {
  readonly segmentId: number;
  readonly range: HashRange;
  /** The buckets of the segment after the planned operations: a list of boundaries, or a number of equal-width buckets. */
  readonly buckets: number | readonly number[];
  /** The bucket boundaries of the segment's parents. Used if the cluster cannot create the buckets of the target layout. */
  readonly goal: readonly number[];
}

export function plannedSplits({ buckets }: PlannedSegment): readonly number[] {
  return typeof buckets === 'number' ? equalWidthSplits(buckets) : buckets;
}

function countOf(buckets: PlannedSegment['buckets']): number {
  return typeof buckets === 'number' ? buckets : buckets.length + 1;
}

export class PlannedHost {
  readonly operations: Operation[] = [];
  /** The active segments in range order. */
  segments: PlannedSegment[];
  #nextSegmentId: number;

  constructor(layout: Layout) {
    const goals = goalSplits(layout);
    this.segments = layout.active.map(({ segmentId, range, entryBucketSplits }) => ({
      segmentId,
      range,
      buckets: entryBucketSplits,
      goal: goals.get(segmentId) ?? entryBucketSplits,
    }));
    this.#nextSegmentId = layout.nextSegmentId;
  }

  boundaries(): Set<number> {
    return new Set(this.segments.slice(1).map((segment) => segment.range.start));
  }

  /** Returns the boundaries of the target layout that repeated midpoint splits can create without adding any other boundary. */
  midpointCuts(isWanted: ReadonlySet<number>): Set<number> {
    const cuts = new Set<number>();
    const pending = this.segments.map((segment) => segment.range);
    for (let range = pending.pop(); range !== undefined; range = pending.pop()) {
      const middle = wantedMidpoint(range, isWanted);
      if (middle === undefined) continue;
      cuts.add(middle);
      pending.push(...cutRange(range, [middle]));
    }
    return cuts;
  }

  /** Merges adjacent segments, from the left, across every boundary that is not in `kept`. */
  mergeExcept(kept: ReadonlySet<number>): void {
    const merged: PlannedSegment[] = [];
    for (const segment of this.segments) {
      const left = kept.has(segment.range.start) ? undefined : merged.pop();
      merged.push(left === undefined ? segment : this.#merge(left, segment));
    }
    this.segments = merged;
  }

  /**
   * Plans recursive splits of every segment whose midpoint is a boundary of the target layout. Stops as soon as a split creates
   * one of the `awaited` boundaries. Returns true if any split was planned.
   */
  splitAtMidpoints(isWanted: ReadonlySet<number>, awaited: ReadonlySet<number>): boolean {
    const done: PlannedSegment[] = [];
    const pending = [...this.segments].reverse();
    let isAwaited = false;
    for (let segment = pending.pop(); segment !== undefined; segment = pending.pop()) {
      const middle = isAwaited ? undefined : wantedMidpoint(segment.range, isWanted);
      if (middle === undefined) {
        done.push(segment);
        continue;
      }
      this.operations.push({ type: 'split', segmentId: segment.segmentId });
      pending.push(...this.#halves(segment, middle).reverse());
      isAwaited = awaited.has(middle);
    }
    const hasSplit = done.length > this.segments.length;
    this.segments = done;
    return hasSplit;
  }

  rebucket(index: number, splits: readonly number[]): void {
    const { segmentId, range } = this.segments[index] as PlannedSegment;
    this.operations.push({ type: 'rebucket', segmentId, buckets: splits.length + 1 });
    this.segments[index] = { segmentId: this.#nextSegmentId++, range, buckets: splits, goal: splits };
  }

  #halves({ range, goal, buckets }: PlannedSegment, middle: number): PlannedSegment[] {
    const half = dividedCount(countOf(buckets));
    return cutRange(range, [middle]).map((range) => ({ segmentId: this.#nextSegmentId++, range, buckets: half, goal }));
  }

  #merge(left: PlannedSegment, right: PlannedSegment): PlannedSegment {
    this.operations.push({ type: 'merge', leftId: left.segmentId, rightId: right.segmentId });
    return {
      segmentId: this.#nextSegmentId++,
      range: { start: left.range.start, end: right.range.end },
      buckets: summedCount(countOf(left.buckets), countOf(right.buckets)),
      goal: unionBoundaries(left.goal, right.goal),
    };
  }
}

function wantedMidpoint(range: HashRange, isWanted: ReadonlySet<number>): number | undefined {
  if (range.start === range.end) return undefined;
  const middle = midpoint(range);
  return isWanted.has(middle) ? middle : undefined;
}
