/** Computes the segment and bucket boundaries to add for an auto-scaling decision or an operator command. */

import type { Shape } from '../../modules/join-lattice/index.js';
import type { Layout, Segment } from '../../modules/layout/index.js';
import type { Caps, ShapeDifference } from '../../modules/merge-rule/internal.js';
import { equalWidthSplits, midpoint, RING_END, unionBoundaries } from '../../modules/ring/index.js';
import type { PolicyDecision } from './policy.js';

export function wishOf(layout: Layout, action: NonNullable<PolicyDecision['action']>): ShapeDifference {
  const ids = action.type === 'split' ? [action.segmentId] : action.segmentIds;
  const segments = ids.flatMap((id) => layout.active.find(({ segmentId }) => segmentId === id) ?? []);
  if (action.type === 'split') {
    const [segment] = segments;
    const canCut = segment !== undefined && segment.range.start < segment.range.end;
    return canCut ? splitWish(segment) : { segments: [], buckets: [] };
  }
  // When auto-scaling changes a bucket count, it only adds bucket boundaries. The existing ones stay.
  const boundaries = equalWidthSplits(action.buckets);
  return { segments: [], buckets: segments.map(({ range }) => ({ range, boundaries })) };
}

/**
 * The boundaries that a split needs: the split points and both ends of the segment. The ends are included in case a concurrent
 * merge has removed one of them.
 */
export function splitWish({ range }: Segment, at: readonly number[] = [midpoint(range)]): ShapeDifference {
  const ends = [range.start, range.end + 1].filter((end) => end > 0 && end <= RING_END);
  return { segments: unionBoundaries(ends, at), buckets: [] };
}

/**
 * Returns an error message if a layout change would exceed the segment or bucket limit, otherwise undefined. For a split, only
 * the segment limit is checked, because the new segments inherit their parent's buckets.
 */
export function excessOf(before: Shape, after: Shape, caps: Caps): string | undefined {
  const segments = after.cells.length;
  if (segments > before.cells.length) {
    const { maxSegments } = caps;
    return segments > maxSegments
      ? `the layout would have ${segments} segments; maxSegments is ${maxSegments}`
      : undefined;
  }
  const most = caps.maxEntryBucketsPerSegment;
  const buckets = after.cells
    .map(({ entryBucketSplits: { length } }, i) =>
      length > (before.cells[i]?.entryBucketSplits.length ?? 0) ? length + 1 : 0,
    )
    .find((count) => count > most);
  return buckets === undefined
    ? undefined
    : `a segment would have ${buckets} buckets; maxEntryBucketsPerSegment is ${most}`;
}
