import { planParts, type RemoteSegments } from 'isthmus/re-batcher';

const west: RemoteSegments = {
  cluster: 'west',
  active: [
    { segmentId: 1, range: { start: 0, end: 0x7fff }, entryBucketSplits: [0x8000] },
    { segmentId: 2, range: { start: 0x8000, end: 0xffff }, entryBucketSplits: [] },
  ],
};
// A message is any object with the two hashes of its key.
const batch = [
  { segmentHash: 0x1000, bucketHash: 0x2000, text: 'anna-1' },
  { segmentHash: 0x3000, bucketHash: 0xe000, text: 'emil-1' },
  { segmentHash: 0x9000, bucketHash: 0x4000, text: 'jan-1' },
  { segmentHash: 0x1000, bucketHash: 0x2000, text: 'anna-2' },
];

for (const { segmentId, part, messages } of planParts(batch, { start: 0, end: 0xffff }, west)) {
  console.log(`segment ${segmentId} gets part ${part}: ${messages.map(({ text }) => text).join(' ')}`);
}
