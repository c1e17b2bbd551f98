/**
 * Damages small entries: flips each bit, and truncates them at every length. Each function must return a value or throw an
 * IsthmusError, and a checksum must detect the damage.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Entry, parseEntry, readBatch, restamp, verifyChecksum } from '../../../src/modules/entry/index.js';
import { codecs } from '../../support/codecs.js';
import { frameEntry } from '../../support/entries.js';
import { refusal } from '../../support/expect.js';
import { ENTRIES, fixtureBytes } from '../../support/fixtures.js';

const SMALL = 400;
const STAMP = { replicatedFrom: 'a', sourcePosition: '7:3' };
/** A low decompression limit keeps the tests fast, because a flipped bit can inflate the declared size of a payload. */
const LIMITS = { maxUncompressedBytes: 64 * 1024 };

const small = ENTRIES.filter(({ byteLength }) => byteLength <= SMALL).map(
  ({ file }) => [file, fixtureBytes(file)] as const,
);

/** Strips an entry's checksum, so that corrupted bytes reach the decoders instead of failing the checksum test. */
function bare(bytes: Uint8Array): Uint8Array | undefined {
  const entry = parsed(bytes);
  return entry && frameEntry({ metadata: entry.metadataBytes, payload: entry.payload });
}

function parsed(bytes: Uint8Array): Entry | undefined {
  let entry: Entry | undefined;
  refusal(() => {
    entry = parseEntry(bytes);
  });
  return entry;
}

/** Passes these bytes to all functions that read an entry. They may throw only an IsthmusError. */
function exercise(bytes: Uint8Array): Entry | undefined {
  const entry = parsed(bytes);
  if (entry === undefined) return undefined;
  const { metadata } = entry;
  verifyChecksum(entry);
  restamp(entry, STAMP);
  // Reading a field of a parsed entry never throws.
  for (const name of GETTERS) Reflect.get(metadata, name);
  void entry.broker;
  if (metadata.numMessagesInBatch !== undefined) {
    refusal(() => {
      for (const message of readBatch(entry, codecs, LIMITS))
        for (const name of MESSAGE_GETTERS) Reflect.get(message, name);
    });
  }
  return entry;
}

const GETTERS = [
  'properties',
  'sourcePosition',
  'replicateTo',
  'encryptionKeys',
  'txn',
  'chunk',
  'stamp',
  'compactedBatchIndexes',
  'partitionKey',
  'deliverAtMs',
];
const MESSAGE_GETTERS = [
  'properties',
  'payload',
  'partitionKey',
  'bucketHash',
  'segmentHash',
  'sequenceId',
  'eventTimeMs',
  'nullValue',
  'compactedOut',
];

describe('damaged entries', { timeout: 120_000 }, () => {
  // Disable stack traces for speed: these tests throw hundreds of thousands of errors.
  const { stackTraceLimit } = Error;
  beforeAll(() => {
    Error.stackTraceLimit = 0;
  });
  afterAll(() => {
    Error.stackTraceLimit = stackTraceLimit;
  });

  it('the fixtures contain more than 190 small entries', () => {
    expect(small.length).toBeGreaterThan(190);
  });

  it('reading an entry with a flipped bit succeeds or throws an IsthmusError, and a checksum detects the damage (E2 metadata view, E7 inner records)', () => {
    let undetected = 0;
    for (const [, source] of small) {
      const original = parsed(source);
      const sound = original !== undefined && verifyChecksum(original) === 'ok';
      const coveredFrom = sound
        ? source.length - original.payloadLength - original.metadataBytes.length - 8
        : source.length;
      const bytes = Uint8Array.from(source);
      for (let bit = 0; bit < bytes.length * 8; bit++) {
        const at = bit >>> 3;
        bytes[at] = (bytes[at] as number) ^ (1 << (bit & 7));
        const entry = exercise(bytes);
        if (entry !== undefined && at >= coveredFrom && verifyChecksum(entry) !== 'mismatch') undetected++;
        bytes[at] = (bytes[at] as number) ^ (1 << (bit & 7));
      }
    }
    expect(undetected).toBe(0);
  });

  it('reading a batch with a flipped bit and no checksum succeeds or throws an IsthmusError (E2 metadata view, E7 inner records)', () => {
    let exercised = 0;
    for (const [, source] of small) {
      const stripped = bare(source);
      if (stripped === undefined || parseEntry(stripped).metadata.numMessagesInBatch === undefined) continue;
      for (let bit = 0; bit < stripped.length * 8; bit++) {
        stripped[bit >>> 3] = (stripped[bit >>> 3] as number) ^ (1 << (bit & 7));
        exercise(stripped);
        stripped[bit >>> 3] = (stripped[bit >>> 3] as number) ^ (1 << (bit & 7));
      }
      exercised++;
    }
    expect(exercised).toBeGreaterThan(40);
  });

  it('an entry truncated before its payload throws, and one truncated within the payload fails its checksum (B24 undecodable entry)', () => {
    for (const [file, source] of small) {
      const original = parsed(source);
      if (original === undefined) {
        for (let length = 0; length < source.length; length++) exercise(source.subarray(0, length));
        continue;
      }
      const payloadAt = source.length - original.payloadLength;
      const isBatch = original.metadata.numMessagesInBatch !== undefined;
      for (let length = 0; length < source.length; length++) {
        const cut = source.subarray(0, length);
        if (length < payloadAt) {
          expect(
            refusal(() => parseEntry(cut)),
            `${file} cut at ${length}`,
          ).toBe('malformedEntry');
          continue;
        }
        const entry = parseEntry(cut);
        exercise(cut);
        expect(verifyChecksum(entry), `${file} cut at ${length}`).toBe(
          original.checksum === undefined ? 'absent' : 'mismatch',
        );
        if (isBatch)
          expect(
            refusal(() => readBatch(entry, codecs)),
            `${file} cut at ${length}`,
          ).not.toBeUndefined();
      }
    }
  });

  it('reading a truncated batch without a checksum throws, unless the missing bytes belong to no message (B24 undecodable entry, E7 inner records)', () => {
    for (const [file, source] of small) {
      const stripped = bare(source);
      if (stripped === undefined) continue;
      const whole = parseEntry(stripped);
      const { metadata } = whole;
      if (metadata.numMessagesInBatch === undefined || metadata.encrypted) continue;
      let messages = -1;
      refusal(() => {
        messages = readBatch(whole, codecs).length;
      });
      // Truncating the trailer of a zlib stream loses no data. The trailer is 5 bytes for a flushed stream; for a finished stream
      // it is the end of the last block plus a 4-byte checksum.
      const spare = metadata.compression === 'zlib' ? 6 : 0;
      for (let length = stripped.length - whole.payloadLength; length < stripped.length; length++) {
        const cut = parseEntry(stripped.subarray(0, length));
        let left = -1;
        const code = refusal(() => {
          left = readBatch(cut, codecs).length;
        });
        if (length >= stripped.length - spare && code === undefined)
          expect(left, `${file} cut at ${length}`).toBe(messages);
        else expect(code, `${file} cut at ${length}`).toBe('undecodableBatch');
      }
    }
  });
});
