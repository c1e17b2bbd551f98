import { checkFit, type RemoteSegments } from 'isthmus/fit-checks';

// The destination has two segments. Segment 2 has two buckets, which meet at the bucket hash 0x8000.
const west: RemoteSegments = {
  cluster: 'west',
  active: [
    { segmentId: 1, range: { start: 0, end: 0x7fff }, entryBucketSplits: [] },
    { segmentId: 2, range: { start: 0x8000, end: 0xffff }, entryBucketSplits: [0x8000] },
  ],
};

// The lowest and the highest bucket hash in the batch.
const stamp = { min: 0x7000, max: 0x9000 };

// This source segment lies within segment 1, which has one bucket.
console.log(JSON.stringify(checkFit({ start: 0, end: 0x3fff }, west, stamp)));

// This source segment overlaps both segments.
console.log(JSON.stringify(checkFit({ start: 0x4000, end: 0xbfff }, west, stamp)));

// This source segment lies within segment 2, but the stamp reaches into both buckets.
console.log(JSON.stringify(checkFit({ start: 0xc000, end: 0xffff }, west, stamp)));
