/** Bitmaps of the unacknowledged messages of a batch, in signed 64-bit words. Without a bitmap, all are unacknowledged. */
import { countMessages } from '../../../modules/entry/index.js';
import type { StoredEntry } from '../replication/index.js';

/** An entry that a subscription has not acknowledged, or only partly. */
export interface DeliveredEntry extends StoredEntry {
  /** A bitmap in 64-bit words: bit i is set if message i is unacknowledged. Absent if the whole entry is unacknowledged. */
  readonly ackSet?: readonly bigint[];
}

const WORD_BITS = 64;

export function isUnacknowledged(ackSet: readonly bigint[] | undefined, index: number): boolean {
  if (ackSet === undefined) return true;
  return (((ackSet[Math.floor(index / WORD_BITS)] ?? 0n) >> BigInt(index % WORD_BITS)) & 1n) === 1n;
}

export function ackSetOf(unacknowledged: readonly boolean[]): readonly bigint[] {
  const words = Array.from({ length: Math.ceil(unacknowledged.length / WORD_BITS) }, () => 0n);
  for (const [index, isSet] of unacknowledged.entries()) {
    const word = Math.floor(index / WORD_BITS);
    if (isSet) words[word] = (words[word] ?? 0n) | (1n << BigInt(index % WORD_BITS));
  }
  return words.map((word) => BigInt.asIntN(WORD_BITS, word));
}

export function countUnacknowledged({ bytes, ackSet }: Pick<DeliveredEntry, 'bytes' | 'ackSet'>): number {
  const messages = countMessages(bytes);
  if (ackSet === undefined) return messages;
  let count = 0;
  for (let index = 0; index < messages; index++) if (isUnacknowledged(ackSet, index)) count++;
  return count;
}
