import { createLayout, FULL_RANGE, readEntry, writeEntry } from 'isthmus/core';
import { joinBuffers, parseEntry, rebatch } from 'isthmus/re-batcher';

const messages = ['anna', 'emil', 'jan', 'anna'].map((partitionKey) => ({ partitionKey, payload: new Uint8Array(1) }));
const batch = parseEntry(joinBuffers(writeEntry(messages, { producerName: 'app', publishTimeMs: 0 })));
const source = { segmentId: 0, range: FULL_RANGE, legacy: false };
const remote = { cluster: 'west', ...createLayout({ segments: 2, buckets: 2, nowMs: 0 }) };
const options = { stamp: { replicatedFrom: 'east', sourcePosition: '7:3' }, codecs: {}, maxEntryBytes: 1_000_000 };

for (const { segmentId, position, buffers } of rebatch(batch, source, remote, options)) {
  const keys = readEntry(joinBuffers(buffers), {}).map(({ partitionKey }) => partitionKey);
  console.log(`segment ${segmentId} gets part ${position.part}: ${keys.join(' ')}`);
}
