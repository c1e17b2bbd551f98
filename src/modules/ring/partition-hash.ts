/** The hashes with which Pulsar's clients choose the partition of a classic topic. */
import { hashBytes } from './hash.js';

/**
 * - `java`: the default of the Java client, `JavaStringHash`.
 * - `go`: the default of the Go client. It differs from `java` in the highest bit, and for keys that are not ASCII.
 * - `murmur3`: `Murmur3_32Hash`, which all clients except that for Python can choose.
 */
export type PartitionHash = 'java' | 'go' | 'murmur3';

export const PARTITION_HASHES: readonly PartitionHash[] = Object.freeze(['java', 'go', 'murmur3']);

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** Hashes a key as it is stored, from `start` up to, but not including, `end`. The partition is the result modulo their number. */
export function partitionHashOf(hash: PartitionHash, bytes: Uint8Array, start = 0, end = bytes.length): number {
  if (hash === 'murmur3') return hashBytes(bytes, start, end) & 0x7fffffff;
  let sum = 0;
  let bits = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] as number;
    sum = (Math.imul(sum, 31) + byte) | 0;
    bits |= byte;
  }
  if (hash === 'go') return sum >>> 0;
  return (bits < 0x80 ? sum : sumOfUtf16(decoder.decode(bytes.subarray(start, end)))) & 0x7fffffff;
}

function sumOfUtf16(text: string): number {
  let sum = 0;
  for (let i = 0; i < text.length; i++) sum = (Math.imul(sum, 31) + text.charCodeAt(i)) | 0;
  return sum;
}
