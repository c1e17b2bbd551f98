import { bucketHash, hashKey, planParts, type RemoteSegments, segmentHash } from 'isthmus/re-batcher';

// The destination has two segments. Segment 1 has two buckets, which meet at the bucket hash 0x8000.
const west: RemoteSegments = {
  cluster: 'west',
  active: [
    { segmentId: 1, range: { start: 0, end: 0x7fff }, entryBucketSplits: [0x8000] },
    { segmentId: 2, range: { start: 0x8000, end: 0xffff }, entryBucketSplits: [] },
  ],
};

// The batch comes from a source segment that has all keys.
const sourceRange = { start: 0, end: 0xffff };
const batch = [
  { key: 'anna', text: 'anna-1' },
  { key: 'emil', text: 'emil-1' },
  { key: 'jan', text: 'jan-1' },
  { key: 'anna', text: 'anna-2' },
];

// For the re-batcher, a message is any object with the two hashes of its key.
const hashed = batch.map(({ key, text }) => {
  const hash = hashKey(key);
  return { segmentHash: segmentHash(hash), bucketHash: bucketHash(hash), text };
});

for (const { segmentId, part, messages } of planParts(hashed, sourceRange, west)) {
  const texts = messages.map(({ text }) => text);
  console.log(`segment ${segmentId} gets part ${part}: ${texts.join(' ')}`);
}
