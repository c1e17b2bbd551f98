import { checkFit } from 'isthmus/fit-checks';
import { hashKey, planParts } from 'isthmus/re-batcher';

// The three segments of west, as in the picture. `entryBucketSplits: []` gives each one bucket for its consumers.
const west = {
  cluster: 'west',
  active: [
    { segmentId: 0, range: { start: 0x0000, end: 0x7fff }, entryBucketSplits: [] },
    { segmentId: 1, range: { start: 0x8000, end: 0xbfff }, entryBucketSplits: [] },
    { segmentId: 2, range: { start: 0xc000, end: 0xffff }, entryBucketSplits: [] },
  ],
};

// One batch from each of the two segments of east.
const batches = [
  { range: { start: 0x0000, end: 0x7fff }, keys: ['anna', 'carla'] },
  { range: { start: 0x8000, end: 0xffff }, keys: ['dan', 'lena', 'eve'] },
];

for (const { range, keys } of batches) {
  // The fit check reads no message, so a batch that fits is never decoded.
  const fit = checkFit(range, west);
  if (fit.kind === 'verbatim') {
    console.log(`verbatim to segment ${fit.segmentId}: ${keys}`);
    continue;
  }
  // The high half of a key's hash chooses its segment, and the low half its bucket.
  const messages = keys.map((key) => ({ key, segmentHash: hashKey(key) >>> 16, bucketHash: hashKey(key) & 0xffff }));
  for (const part of planParts(messages, range, west)) {
    console.log(`re-batched to segment ${part.segmentId}: ${part.messages.map(({ key }) => key)}`);
  }
}
