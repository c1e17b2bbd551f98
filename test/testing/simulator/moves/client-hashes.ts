/** How Pulsar's clients hash keys. This is written apart from `modules/ring` and `modules/fit-checks`, so that an error there shows. */
import type { SimulatedMove } from '../worlds/schedule.js';

/** The keys of one message. */
export interface Keys {
  readonly text?: string | undefined;
  readonly orderingKey?: Uint8Array | undefined;
}

const WORD = 2 ** 32;
const SIGN = 2 ** 31;

/** The number that a producer divides by the number of partitions. Undefined if the producer sees no key. */
export function clientHash(hash: SimulatedMove['hash'], { text, orderingKey }: Keys): number | undefined {
  if (hash === 'go') {
    const key = orderingKey ?? Buffer.from(text ?? '');
    return key.length === 0 ? undefined : sumOf([...key]);
  }
  if (text === undefined) return undefined;
  if (hash === 'murmur3') return murmur3(Buffer.from(text)) % SIGN;
  return sumOf(text.split('').map((unit) => unit.charCodeAt(0))) % SIGN;
}

/** The number by which a Key_Shared subscription chooses the consumer. It is 0 without a key. */
export function stickyHash({ text, orderingKey }: Keys): number {
  return murmur3(orderingKey ?? Buffer.from(text ?? '')) % 0x10000;
}

function sumOf(units: readonly number[]): number {
  return units.reduce((sum, unit) => (31 * sum + unit) % WORD, 0);
}

/** MurmurHash3 x86-32 with the seed 0. */
function murmur3(key: Uint8Array): number {
  const rotated = (value: number, bits: number) => (value << bits) | (value >>> (32 - bits));
  let hash = 0;
  for (let at = 0; at < key.length; at += 4) {
    const block = [...key.subarray(at, at + 4)];
    const word = block.reduce((sum, byte, i) => sum + byte * 256 ** i, 0);
    hash ^= Math.imul(rotated(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593);
    if (block.length === 4) hash = (Math.imul(rotated(hash, 13), 5) + 0xe6546b64) | 0;
  }
  hash ^= key.length;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
