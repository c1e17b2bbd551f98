import { createLayout, FULL_RANGE, joinBuffers, writeEntry } from 'isthmus/core';
import { choosePath, parseEntry } from 'isthmus/fit-checks';

const messages = ['anna', 'emil'].map((partitionKey) => ({ partitionKey, payload: new Uint8Array(1) }));
const batch = parseEntry(joinBuffers(writeEntry(messages, { producerName: 'app', publishTimeMs: 0 })));
const source = { segmentId: 0, range: FULL_RANGE, legacy: false };

for (const size of [
  { segments: 1, buckets: 1 },
  { segments: 2, buckets: 1 },
  { segments: 1, buckets: 4 },
]) {
  const { kind, reason } = choosePath(batch, source, { cluster: 'west', ...createLayout({ ...size, nowMs: 0 }) });
  console.log(`segments ${size.segments}, buckets ${size.buckets}: ${kind} (${reason})`);
}
