/**
 * Recovers the intended bucket boundaries after a multi-step layout change was interrupted. Some clusters halve the bucket count
 * in a split and sum the counts in a merge, so new segments have temporary buckets until a later step corrects them.
 */

import type { Shape } from '../../modules/join-lattice/index.js';
import { isLegacy, type Layout, requireShape, type Segment } from '../../modules/layout/index.js';
import { coverTogether, equalRanges, unionBoundaries } from '../../modules/ring/index.js';

/**
 * Returns the intended bucket boundaries of each segment. For a segment created by a split or merge, these are the union of its
 * parents' intended boundaries. All other segments, and segments with a pruned parent, keep their actual boundaries.
 */
export function goalSplits(layout: Layout): ReadonlyMap<number, readonly number[]> {
  const goals = new Map<number, readonly number[]>();
  // Sorting by id visits parent segments before their children, because parents have lower ids.
  for (const segment of [...layout.segments.values()].sort((a, b) => a.segmentId - b.segmentId)) {
    goals.set(segment.segmentId, goalOf(layout, segment, goals));
  }
  return goals;
}

function goalOf(layout: Layout, segment: Segment, goals: ReadonlyMap<number, readonly number[]>): readonly number[] {
  const parents = segment.parentIds.map((id) => layout.segments.get(id) as Segment);
  const [first] = parents;
  if (first === undefined || parents.some(isLegacy)) return segment.entryBucketSplits;
  // If the parents do not cover the segment's whole range, one was pruned and its buckets are unknown. Keep the current buckets.
  const ranges = parents.map(({ range }) => range);
  if (!coverTogether(ranges, segment.range)) return segment.entryBucketSplits;
  if (parents.length === 1 && equalRanges(first.range, segment.range)) return segment.entryBucketSplits;
  return parents
    .map((parent) => goals.get(parent.segmentId) as readonly number[])
    .reduce((union, splits) => unionBoundaries(union, splits));
}

/** Like `shapeOf`, but segments created by a split or merge are given the bucket boundaries of their parent segments. */
export function goalShape(layout: Layout): Shape {
  requireShape(layout);
  const goals = goalSplits(layout);
  const cells = layout.active.map(({ segmentId, range }) => ({
    range,
    entryBucketSplits: goals.get(segmentId) as readonly number[],
  }));
  return { cells };
}
