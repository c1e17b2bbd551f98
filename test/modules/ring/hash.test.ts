import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import murmurhash from 'murmurhash';
import { describe, expect, it } from 'vitest';
import { bucketHash, classicPartition, hashBytes, hashKey, segmentHash } from '../../../src/modules/ring/index.js';

interface HashVector {
  readonly key: string;
  readonly utf8: string;
  readonly raw: string;
  readonly segmentHash: number;
  readonly bucketHash: number;
  readonly masked: number;
  readonly mod4: number;
  readonly mod7: number;
  readonly mod16: number;
}

const vectors = JSON.parse(
  readFileSync(new URL('../../fixtures/pulsar/hash-vectors.json', import.meta.url), 'utf8'),
) as HashVector[];

describe('key hashes', () => {
  it('all hashes equal those of the Java client for 564 keys', () => {
    expect(vectors).toHaveLength(564);
    for (const vector of vectors) {
      const hash = hashKey(vector.key);
      expect({
        utf8: hashKey(Buffer.from(vector.utf8, 'hex')),
        raw: hash.toString(16).padStart(8, '0'),
        segment: segmentHash(hash),
        bucket: bucketHash(hash),
        masked: hash & 0x7fffffff,
        partitions: [4, 7, 16].map((partitions) => classicPartition(hash, partitions)),
      }).toEqual({
        utf8: hash,
        raw: vector.raw,
        segment: vector.segmentHash,
        bucket: vector.bucketHash,
        masked: vector.masked,
        partitions: [vector.mod4, vector.mod7, vector.mod16],
      });
    }
  });

  it('hashes equal those of the package murmurhash for any bytes at any offset', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), fc.nat({ max: 7 }), fc.nat({ max: 7 }), (key, before, after) => {
        const buffer = new Uint8Array(before + key.length + after).fill(0xa5);
        buffer.set(key, before);
        const expected = murmurhash.v3(key, 0);
        expect(hashKey(key)).toBe(expected);
        expect(hashBytes(buffer, before, before + key.length)).toBe(expected);
      }),
      { numRuns: 1000 },
    );
  });

  it('a text of any length and characters has the hash of its bytes', async () => {
    const edges = [
      'a',
      '\x7f',
      '\x80',
      'ÿ',
      '\u07ff',
      '\u0800',
      '\ufffd',
      '\ud800',
      '\udbff',
      '\udc00',
      '\udfff',
      '🚢',
    ];
    const end = fc.string({
      unit: fc.oneof(fc.constantFrom(...edges), fc.nat(0xffff).map(String.fromCharCode)),
      maxLength: 4,
    });
    // Short texts are read character by character, and those of up to 4,096 bytes share a buffer.
    const length = fc.oneof(fc.nat(16), fc.integer({ min: 4_085, max: 4_100 }));
    await fc.assert(
      fc.property(length, end, (count, rest) => {
        const text = 'k'.repeat(count) + rest;
        const characters = [...text].map((one) => (one.length === 1 && one >= '\ud800' && one <= '\udfff' ? '?' : one));
        expect(hashKey(text)).toBe(murmurhash.v3(Buffer.from(characters.join('')), 0));
      }),
      { numRuns: 1000 },
    );
  });

  it('text is hashed as UTF-8, with a question mark for a lone surrogate', () => {
    expect(hashKey('ключ-é-🚢')).toBe(hashKey(Buffer.from('ключ-é-🚢', 'utf8')));
    expect(hashKey('a\ud800b')).toBe(hashKey('a?b'));
    expect(hashKey('\udc00')).toBe(hashKey('?'));
  });

  it("all 32 bits of a key's hash select the segment and bucket, but only 31 bits the partition of a classic topic (B07 masked hash)", () => {
    const hash = hashKey('k1');
    expect([hash, segmentHash(hash), bucketHash(hash)]).toEqual([0xfdc6602a, 0xfdc6, 0x602a]);
    expect(classicPartition(hash, 4)).toBe(0x7dc6602a % 4);
    const segments = vectors.map((vector) => segmentHash(hashKey(vector.key)));
    expect(segments.some((segment) => segment >= 0x8000)).toBe(true);
    expect(segments.every((segment) => segment >= 0 && segment <= 0xffff)).toBe(true);
  });
});
