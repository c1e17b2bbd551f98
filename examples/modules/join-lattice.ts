import { formatShape, isAtLeastAsFine, joinShapes, type Shape } from 'isthmus/join-lattice';

/** Two segments that meet at `boundary`. Both have these bucket boundaries. */
const cutAt = (boundary: number, entryBucketSplits: number[]): Shape => ({
  cells: [
    { range: { start: 0, end: boundary - 1 }, entryBucketSplits },
    { range: { start: boundary, end: 0xffff }, entryBucketSplits },
  ],
});
const east = cutAt(0x4000, []);
const west = cutAt(0x8000, [0x8000]);
const joined = joinShapes(east, west);

// Each segment is shown with its first hash and its number of buckets.
console.log(`${formatShape(east)} joined with ${formatShape(west)} is ${formatShape(joined)}`);
console.log(`has every boundary of east: ${isAtLeastAsFine(joined, east)}`);
