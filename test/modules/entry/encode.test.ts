/** Tests the functions with which an application writes entries: refused arguments and stored bytes. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  batchMessage,
  type CompressionType,
  encodeMessage,
  joinBuffers,
  type MessageFields,
  parseEntry,
  readEntry,
  restamp,
  type SourcePosition,
  writeEntry,
} from '../../../src/modules/entry/index.js';
import { hashKey } from '../../../src/modules/ring/index.js';
import { codecs } from '../../support/codecs.js';
import { arbCodecNames, arbMessageFields } from '../../support/entries.js';
import { hex } from '../../support/expect.js';
import { OUTER, single } from '../../support/rebatch.js';

const text = 'text' as unknown as Uint8Array;

it('a message whose payload is text and not bytes is refused', () => {
  expect(() => batchMessage({ payload: text })).toThrow(/payload "text": expected a Uint8Array/);
  expect(() => encodeMessage(text, { outer: OUTER })).toThrow(/payload "text": expected a Uint8Array/);
});

it.each<[string, RegExp]>([
  [
    'lz4',
    /^no codec for lz4: pass it in `codecs`, for example from `defaultCodecs\(\)`, which needs the package lz4-napi\. If your program is a bundle, install that package beside it$/,
  ],
  ['gzip', /^compression "gzip" is unknown: use none, lz4, zlib, zstd or snappy$/],
])('the error for a missing codec says what to do: %s', (compression, message) => {
  const options = { outer: OUTER, compression: compression as CompressionType };
  expect(() => encodeMessage(new Uint8Array(3), options)).toThrow(message);
});

it('a key with an invalid surrogate character is stored with the same bytes that are hashed', () => {
  for (const partitionKey of ['a\ud83d', '\udc00b', 'plain', 'größe 😀']) {
    const entry = parseEntry(joinBuffers(encodeMessage(new Uint8Array(1), { outer: { ...OUTER, partitionKey } })));
    expect(entry.metadata.keyHash).toBe(hashKey(partitionKey));
    expect(batchMessage({ partitionKey, payload: new Uint8Array(1) }).segmentHash).toBe(hashKey(partitionKey) >>> 16);
  }
});

it('a source position without a ledger id is refused', () => {
  const sourcePosition = { entryId: 3n } as unknown as SourcePosition;
  expect(() => restamp(single(), { replicatedFrom: 'a', sourcePosition })).toThrow(/ledger/);
});

it.each([
  ['JSON', '{"id": 7, "name": "x"}'],
  ['a text', 'hello, world'],
])('if an entry is %s, the error says that it is not a Pulsar entry', (_, content) => {
  expect(() => parseEntry(new TextEncoder().encode(content))).toThrow(/^this is not a Pulsar entry: /);
});

it('readEntry returns the messages that writeEntry stored, and the same ones from a copy on another cluster', async () => {
  const common = { producerName: 'p', publishTimeMs: 1_700_000_000_000 };
  // Compare bytes as hex strings, because a codec may return a Buffer, which never deep-equals a Uint8Array.
  const plain = (messages: readonly MessageFields[]) =>
    messages.map((message) => ({ ...message, payload: hex(message.payload), orderingKey: hex(message.orderingKey) }));
  await fc.assert(
    fc.property(fc.array(arbMessageFields(), { minLength: 1 }), arbCodecNames(), (messages, compression) => {
      const bytes = joinBuffers(writeEntry(messages, { ...common, compression, codecs }));
      const { sequenceId, numMessagesInBatch } = parseEntry(bytes).metadata;
      const seen = messages.filter(({ compactedOut }) => numMessagesInBatch === undefined || compactedOut !== true);
      const expected = seen.map(({ compactedOut: _, ...message }) => ({ ...common, sequenceId, ...message }));
      expect(plain(readEntry(bytes, codecs).map(({ compactedOut: _, ...message }) => message))).toEqual(
        plain(expected),
      );
      const sourcePosition = { ledgerId: 7n, entryId: 3n };
      const copy = joinBuffers(restamp(parseEntry(bytes), { replicatedFrom: 'east', sourcePosition }));
      const copied = readEntry(bytes, codecs).map((message) => ({ ...message, replicatedFrom: 'east' }));
      expect(readEntry(copy, codecs)).toEqual(copied);
    }),
  );
});

it.each<[string, () => unknown, RegExp]>([
  ['without messages', () => writeEntry([], { producerName: 'p', publishTimeMs: 0 }), /^an entry without messages/],
  [
    'with a text payload',
    () => writeEntry([{ payload: text }], { producerName: 'p', publishTimeMs: 0 }),
    /payload "text": expected a Uint8Array/,
  ],
  [
    'that is a chunk',
    () => {
      const chunk = { uuid: 'u', chunkId: 0, numChunks: 3, totalSize: 9 };
      return readEntry(joinBuffers(encodeMessage(new Uint8Array(3), { outer: { ...OUTER, chunk } })), codecs);
    },
    /^the entry is chunk 1 of 3 of the message u: join the payloads/,
  ],
])('an entry %s is refused', (_, work, message) => {
  expect(work).toThrow(message);
});
