import { joinBuffers, parseEntry, readBatch, rebatch, writeEntry } from 'isthmus/core';
import { expect, it } from 'vitest';

const range = { start: 0, end: 0xffff };
const remote = { cluster: 'b', active: [{ segmentId: 0, range, entryBucketSplits: [0x8000] }] };
const options = { codecs: {}, stamp: { replicatedFrom: 'a', sourcePosition: '1:2' }, maxEntryBytes: 200_000 };

it.each([10, 1_500, 3_000])('the parts of %i messages keep their bytes while another batch is divided', (count) => {
  const textsOf = (filler: string) => Array.from({ length: count }, (_, i) => `${i}`.padEnd(250, filler));
  const partsOf = (filler: string) => {
    const messages = textsOf(filler).map((text, i) => ({ partitionKey: `k${i}`, payload: Buffer.from(text) }));
    const entry = parseEntry(joinBuffers(writeEntry(messages, { producerName: 'p', publishTimeMs: 1 })));
    return rebatch(entry, { segmentId: 0, range, legacy: false }, remote, options);
  };
  const parts = partsOf('x');
  partsOf('y');
  const messages = parts.flatMap(({ buffers }) => readBatch(parseEntry(joinBuffers(buffers)), {}));
  expect(messages.map(({ payload }) => `${Buffer.from(payload)}`).sort()).toEqual(textsOf('x').sort());
});
