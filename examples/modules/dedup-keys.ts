import { DedupWindow, Frontier, parseSourcePosition, producerKey } from 'isthmus/dedup-keys';

// The producer key names the source: segment 5 of the cluster east.
const producer = producerKey('east', { segmentId: 5, createdAtMs: 1_000 });

// This object stands for your database. It has the entries and the window of one destination segment.
let database = { entries: [] as string[], snapshot: new DedupWindow().snapshot() };

/** One transaction. It keeps nothing in memory, so a restarted process does exactly the same. */
function store(position: string, outcome: 'commit' | 'rollback'): string {
  // 1. Restore the window from the database.
  const window = DedupWindow.restore(database.snapshot);

  // 2. Offer the entry. A later send names the send before it in `previous`, so that the window notices a missing entry.
  const answer = window.offer(producer, { position: parseSourcePosition(position), previous: undefined });
  if (answer.type !== 'accept') return answer.type;

  // 3. Advance the window. This changes only the object, and must come before `snapshot()`.
  answer.commit();

  // 4. Store the entry and the new snapshot: both, or neither.
  if (outcome === 'rollback') return 'rolled back';
  database = { entries: [...database.entries, position], snapshot: window.snapshot() };
  return 'stored';
}

console.log(`first attempt: ${store('7:1', 'rollback')}`);
console.log(`second attempt: ${store('7:1', 'commit')}`);
console.log(`third attempt: ${store('7:1', 'commit')}`);
console.log(JSON.stringify(database));

// A frontier has the last position of each origin for each range of keys. This one has the lower half of the keys up to 7:1.
const place = { origin: 'east', range: { start: 0, end: 0xffff }, position: parseSourcePosition('7:1') };
const frontier = Frontier.of([{ ...place, range: { start: 0, end: 0x7fff } }]);
const batch = [0x1000, 0x9000].map((segmentHash) => ({ segmentHash, bucketHash: 0 }));
console.log(`beyond ${frontier}: ${JSON.stringify(frontier.unseen(place, batch))}`);
