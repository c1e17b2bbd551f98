/** An entry stores a binary key as base64 text. Pulsar hashes that text, and other brokers hash the bytes. */
import { IsthmusError, show } from '../errors.js';
import type { SegmentHash } from './hash.js';

/** Registered, so that the CommonJS and the ES build of this package agree. */
const WANTS_BYTES = Symbol.for('isthmus.byKeyBytes');

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';
const PADDING = 0x3d;
const DIGITS = Int8Array.from({ length: 256 }, (_, byte) => ALPHABET.indexOf(String.fromCharCode(byte)));

/**
 * Makes a `segmentHash` that gets a binary key as its bytes. Without this, it gets the base64 text of a key with `partitionKeyB64`.
 * Other keys arrive as UTF-8 in both cases. Throws `invalidArgument` unless `hash` is a function.
 *
 * @example
 * ```ts
 * const segmentHash = byKeyBytes((key) => hashKey(key) % 5);
 * ```
 */
export function byKeyBytes(hash: SegmentHash): SegmentHash {
  if (typeof hash !== 'function')
    throw new IsthmusError('invalidArgument', `hash is ${show(hash)}: must be a function`);
  return Object.assign((key: Uint8Array) => hash(key), { [WANTS_BYTES]: true });
}

/** The form of a stored key that a `segmentHash` gets. A key that is marked as base64 and is none stays as it is. */
export function hashedKey(
  stored: Uint8Array,
  hash: SegmentHash,
  message: { readonly partitionKeyB64?: boolean | undefined },
): Uint8Array {
  return WANTS_BYTES in hash && message.partitionKeyB64 === true ? (decoded(stored) ?? stored) : stored;
}

function decoded(text: Uint8Array): Uint8Array | undefined {
  let length = text.length;
  while (text[length - 1] === PADDING) length--;
  const bytes = new Uint8Array((length * 3) >> 2);
  let [bits, count, at] = [0, 0, 0];
  for (let i = 0; i < length; i++) {
    const digit = DIGITS[text[i] as number] as number;
    if (digit < 0) return undefined;
    bits = (bits << 6) | digit;
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes[at++] = bits >> count;
  }
  return bytes;
}
