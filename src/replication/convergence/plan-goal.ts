/** Detects external layout changes, such as merges made with Pulsar's admin tools, and updates the controller's target shape. */
import { boundariesOf, joinShapes, type Shape, shapeOf } from '../../modules/join-lattice/internal.js';
import type { Layout, Segment } from '../../modules/layout/index.js';
import { mergeAt, without } from '../../modules/merge-rule/internal.js';
import { equalBoundaries, equalRanges, equalWidthSplits } from '../../modules/ring/index.js';
import type { Operation } from '../layout-changes/index.js';

export interface OutsideChanges {
  /** Segment boundaries removed by merges that this controller did not request. */
  readonly merged: readonly number[];
  /** Segments created by bucket changes that this controller did not request. */
  readonly rebucketed: readonly Segment[];
}

/** Compares two layouts, and returns the external merges and bucket changes: those that this controller did not request. */
export function outsideChanges(before: Layout, after: Layout, own: Operation | undefined): OutsideChanges {
  const ownMerge = own?.type === 'merge' ? before.segments.get(own.rightId)?.range.start : undefined;
  const was = boundariesOf(shapeOf(before)).filter((boundary) => boundary !== ownMerge);
  const rebucketed = after.active.filter((segment) => {
    const [parentId, another] = segment.parentIds;
    const parent = another === undefined && parentId !== undefined ? after.segments.get(parentId) : undefined;
    // Detect a bucket change: it replaces a segment with a new segment that has the same hash range but different buckets.
    if (segment.segmentId < before.nextSegmentId || parent === undefined) return false;
    const { entryBucketSplits } = segment;
    if (!equalRanges(parent.range, segment.range)) return false;
    return !equalBoundaries(parent.entryBucketSplits, entryBucketSplits) && !isResultOf(own, parent, entryBucketSplits);
  });
  return { merged: without(was, boundariesOf(shapeOf(after))), rebucketed };
}

function isResultOf(own: Operation | undefined, { segmentId }: Segment, splits: readonly number[]): boolean {
  if (own?.type !== 'rebucket' || own.segmentId !== segmentId) return false;
  return equalBoundaries(equalWidthSplits(own.buckets), splits);
}

/** Applies external layout changes to the target shape. A merged segment gets the bucket boundaries of both parents. */
export function alteredGoal(goal: Shape, after: Layout, { merged, rebucketed }: OutsideChanges): Shape {
  const cells = after.active.map((segment) => {
    return { range: segment.range, entryBucketSplits: rebucketed.includes(segment) ? segment.entryBucketSplits : [] };
  });
  return joinShapes({ cells: mergeAt(goal.cells, merged) }, { cells });
}
