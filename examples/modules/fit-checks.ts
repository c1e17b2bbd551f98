import { checkFit, type RemoteSegments } from 'isthmus/fit-checks';

const west: RemoteSegments = {
  cluster: 'west',
  active: [
    { segmentId: 1, range: { start: 0, end: 0x7fff }, entryBucketSplits: [] },
    { segmentId: 2, range: { start: 0x8000, end: 0xffff }, entryBucketSplits: [0x8000] },
  ],
};
const stamp = { min: 0x7000, max: 0x9000 };

// The same batch, in three different source segments.
for (const sourceRange of [
  { start: 0, end: 0x3fff },
  { start: 0x4000, end: 0xbfff },
  { start: 0xc000, end: 0xffff },
]) {
  console.log(JSON.stringify(checkFit(sourceRange, west, stamp)));
}
