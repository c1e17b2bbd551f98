/** The format of a `MemoryBroker`. */

import { bucketHash, hashKey, segmentHash } from '../../../modules/ring/index.js';
import type { MessageHashes, Stamp } from '../../send-queue/index.js';
import type { ClusterFormat } from '../options.js';

/** A message of a `MemoryBroker`. */
export interface MemoryMessage {
  readonly key: string;
  readonly value: string;
}

/** A message of a `MemoryBroker`, with the hashes of its key. */
export interface HashedMemoryMessage extends MemoryMessage, MessageHashes {}

/** A batch of a `MemoryBroker`: messages for one bucket of one segment. */
export type MemoryBatch = readonly MemoryMessage[];

export const MEMORY_FORMAT: ClusterFormat<MemoryBatch, HashedMemoryMessage> = { sizeOf, decode, encode };

/** A character counts as one byte. */
function sizeOf(batch: MemoryBatch): number {
  return batch.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}

export function decode(batch: MemoryBatch): HashedMemoryMessage[] {
  return batch.map(({ key, value }) => {
    const hash = hashKey(key);
    return { key, value, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
  });
}

export function encode(messages: readonly MemoryMessage[]): MemoryBatch {
  return messages.map(({ key, value }) => ({ key, value }));
}

export function stampOf(batch: MemoryBatch): Stamp {
  const hashes = decode(batch).map((message) => message.bucketHash);
  hashes.sort((a, b) => a - b);
  return { min: hashes.at(0) ?? 0, max: hashes.at(-1) ?? 0 };
}
