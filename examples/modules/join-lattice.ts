import { formatShape, isAtLeastAsFine, joinShapes, type Shape } from 'isthmus/join-lattice';

// A cell describes one segment. The segments of east meet at 0x4000, and have one bucket each.
const east: Shape = {
  cells: [
    { range: { start: 0, end: 0x3fff }, entryBucketSplits: [] },
    { range: { start: 0x4000, end: 0xffff }, entryBucketSplits: [] },
  ],
};

// The segments of west meet at 0x8000, and have two buckets each.
const west: Shape = {
  cells: [
    { range: { start: 0, end: 0x7fff }, entryBucketSplits: [0x8000] },
    { range: { start: 0x8000, end: 0xffff }, entryBucketSplits: [0x8000] },
  ],
};

const joined = joinShapes(east, west);

// `formatShape` shows each segment with its first hash and its number of buckets.
console.log(`${formatShape(east)} joined with ${formatShape(west)} is ${formatShape(joined)}`);
console.log(`has every boundary of east: ${isAtLeastAsFine(joined, east)}`);
