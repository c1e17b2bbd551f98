import { DedupWindow, parseSourcePosition, producerKey } from 'isthmus/dedup-keys';

const key = producerKey('east', { segmentId: 5, createdAtMs: 1_000 });
const window = new DedupWindow();

// Each send names the send before it. `7:2:32767` is the part of entry 7:2 with the bucket hashes up to 32767.
for (const { at, after } of [
  { at: '7:1' },
  { at: '7:1' },
  { at: '7:2:32767', after: '7:1' },
  { at: '7:2', after: '7:1' },
  { at: '7:4', after: '7:3' },
]) {
  const previous = after === undefined ? undefined : parseSourcePosition(after);
  const answer = window.offer(key, { position: parseSourcePosition(at), previous });
  if (answer.type === 'accept') answer.commit();
  console.log(`${at} ${answer.type}`);
}
console.log(JSON.stringify(window.snapshot()));
