/** Finds the active segment for a key. */
import { checkInteger } from '../errors.js';
import { RING_END } from '../ring/index.js';
import { requireShape } from './checks.js';
import { isFixedPartition, type Layout, type Segment } from './segment.js';

/**
 * The active segment whose range contains `segmentHash`, the high half of the key's hash. For the `partitions` of
 * `createLayout`, it is the one whose id is the remainder. Throws `invalidArgument` for a number
 * outside 0..0xFFFF, and `invalidOperation` if several legacy segments are active, because their ranges do not say which keys
 * they have.
 */
export function findActiveSegment(layout: Layout, segmentHash: number): Segment {
  checkInteger('segment hash', segmentHash, 0, RING_END);
  const partition = layout.active[segmentHash % layout.active.length];
  if (partition !== undefined && isFixedPartition(partition)) return partition;
  requireShape(layout);
  let low = 0;
  let high = layout.active.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((layout.active[middle] as Segment).range.end < segmentHash) low = middle + 1;
    else high = middle;
  }
  return layout.active[low] as Segment;
}
