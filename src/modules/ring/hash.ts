/**
 * Hashes keys as Pulsar does, with MurmurHash3 x86 32-bit (seed 0). The high half of the hash chooses the segment, the low half
 * the bucket. Keys are hashed without copying them.
 */

import { checkInteger, isBytes, refuseArgument } from '../errors.js';

/**
 * Chooses the segment of a partition key, for a broker that does not use MurmurHash3. Returns an integer of 0..0xFFFF. All
 * clusters whose segments have ranges must use the same function. Buckets are still chosen with MurmurHash3. A binary key arrives as
 * base64 text, unless the function comes from `byKeyBytes`.
 */
export type SegmentHash = (key: Uint8Array) => number;

const encoder = new TextEncoder();
/** With the flag `u`, a pair of surrogates is one character outside this range. */
const LONE_SURROGATE = /[\uD800-\uDFFF]/gu;

/** Hashes the bytes from `start` up to, but not including, `end`. */
export function hashBytes(bytes: Uint8Array, start: number, end: number): number {
  // A bundler turns the constants of a module into variables, which the engine loads and checks at each use.
  const C1 = 0xcc9e2d51 | 0;
  const C2 = 0x1b873593;
  let h = 0;
  let at = start;
  for (const blocksEnd = end - ((end - start) & 3); at < blocksEnd; at += 4) {
    let k =
      (bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24);
    k = Math.imul(k, C1);
    k = (k << 15) | (k >>> 17);
    h ^= Math.imul(k, C2);
    h = (h << 13) | (h >>> 19);
    h = (Math.imul(h, 5) + 0xe6546b64) | 0;
  }
  if (at < end) {
    let k = 0;
    for (let i = end - 1; i >= at; i--) k = (k << 8) | (bytes[i] as number);
    k = Math.imul(k, C1);
    k = (k << 15) | (k >>> 17);
    h ^= Math.imul(k, C2);
  }
  h ^= end - start;
  h ^= h >>> 16;
  h = Math.imul(h, 0x85ebca6b);
  h ^= h >>> 13;
  h = Math.imul(h, 0xc2b2ae35);
  h ^= h >>> 16;
  return h >>> 0;
}

/** Up to this many characters, reading them one by one is faster than a call of the encoder. */
const SHORT_TEXT = 12;
/** Holds a text while it is hashed. New memory for each key would take ten times as long as the hash. */
const encoded = /* @__PURE__ */ new Uint8Array(4096);

function hashShortText(text: string): number {
  const bytes = encoded;
  const { length } = text;
  for (let i = 0; i < length; i++) {
    const code = text.charCodeAt(i);
    if (code > 0x7f) return hashText(text);
    bytes[i] = code;
  }
  return hashBytes(bytes, 0, length);
}

function hashText(text: string): number {
  const { read, written } = encoder.encodeInto(text, encoded);
  // The encoder writes U+FFFD for a lone surrogate, which takes three bytes.
  const isExact = read === text.length && (written === read || text.isWellFormed());
  return isExact ? hashBytes(encoded, 0, written) : hashKey(keyBytes(text));
}

/**
 * The Murmur3 hash of a key (x86, 32 bits, seed 0), unsigned. Bytes are hashed unchanged, also those of base64 text. A string is hashed as
 * UTF-8, with `?` for a lone surrogate, as in the Java client.
 *
 * @example
 * ```ts
 * const hash = hashKey('anna') >>> 16; // the high half selects the segment
 * const segment = layout.active.find(({ range }) => range.start <= hash && hash <= range.end);
 * ```
 */
export function hashKey(key: Uint8Array | string): number {
  if (typeof key === 'string') return key.length <= SHORT_TEXT ? hashShortText(key) : hashText(key);
  if (!isBytes(key) && !isListOfBytes(key)) refuseArgument('the key', key, 'a text or a Uint8Array');
  return hashBytes(key, 0, key.length);
}

function isListOfBytes(key: unknown): boolean {
  return Array.isArray(key) && key.every((byte) => typeof byte === 'number' && (byte & 0xff) === byte);
}

function checkKeyHash(hash: number): void {
  if (!Number.isFinite(hash)) refuseArgument('the hash', hash, 'a number, as from hashKey(key)');
}

/** Replaces the high half of a key's hash with the result of `own`. Throws `invalidArgument` if that is out of range. */
export function withSegmentHash(hash: number, key: Uint8Array, own: SegmentHash): number {
  return ((checkInteger('the result of segmentHash', own(key), 0, 0xffff) << 16) | bucketHash(hash)) >>> 0;
}

/** The bytes of a text key as they are hashed and stored: UTF-8, with `?` for a lone surrogate. */
export function keyBytes(key: string): Uint8Array {
  return encoder.encode(key.replace(LONE_SURROGATE, '?'));
}

/**
 * The hash that selects the segment of a message: the high 16 bits of the key's hash.
 *
 * @example
 * ```ts
 * const hash = segmentHash(hashKey('anna'));
 * const isInSegment = segment.range.start <= hash && hash <= segment.range.end;
 * ```
 */
export function segmentHash(hash: number): number {
  checkKeyHash(hash);
  return hash >>> 16;
}

/**
 * The hash that selects the bucket of a message, `hashB`: the low 16 bits of the key's hash (PIP-486).
 *
 * @example
 * ```ts
 * const hash = hashKey('anna');
 * const hashes = { segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
 * ```
 */
export function bucketHash(hash: number): number {
  checkKeyHash(hash);
  return hash & 0xffff;
}

/** The partition of a classic topic for a key: the hash without its highest bit, modulo the number of partitions. */
export function classicPartition(hash: number, partitions: number): number {
  return (hash & 0x7fffffff) % partitions;
}
