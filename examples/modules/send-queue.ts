import { bucketHash, type DestinationSegment, hashKey, SendQueue, segmentHash } from 'isthmus/send-queue';

// One queue serves one source segment. In this format, a batch is a text with the keys of its messages.
const queue = new SendQueue({
  sourceCluster: 'east',
  segment: { segmentId: 5, createdAtMs: 1_000, range: { start: 0, end: 0xffff } },
  parents: [],
  decode: (data: string) => data.split(' ').map(withHashes),
});

function withHashes(key: string) {
  const hash = hashKey(key);
  return { key, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
}

/** A segment of the destination that has no copy yet. A real destination gives its stored snapshot. */
function emptySegment(segmentId: number, start: number, end: number): DestinationSegment {
  return { segmentId, range: { start, end }, entryBucketSplits: [], snapshot: { producers: {} } };
}

/** Stands for your transport. The destination gives this response to each copy. */
function sendAll(response: string): void {
  for (const copy of queue.take()) {
    const keys = copy.kind === 'verbatim' ? copy.data : copy.messages.map(({ key }) => key).join(' ');
    console.log(`${copy.kind} to segment ${copy.segmentId} (${keys}): ${response}`);
    queue.settle(copy, response);
  }
}

queue.add({ position: { ledgerId: 0n, entryId: 0n }, data: 'anna jan' });
queue.add({ position: { ledgerId: 0n, entryId: 1n }, data: 'anna' });

// Both batches fit the only segment of the destination, but that segment splits while they are in flight.
queue.start([emptySegment(0, 0, 0xffff)]);
sendAll('sealed');

// The queue asks for the new segments, and plans both batches again.
if (queue.needsDestination) queue.start([emptySegment(1, 0, 0x7fff), emptySegment(2, 0x8000, 0xffff)]);
sendAll('stored');
console.log(`the cursor is at entry ${queue.cursor?.entryId}`);
