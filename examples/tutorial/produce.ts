/** From keys to segments. */
import { bucketHash, hashKey, segmentHash } from 'isthmus/re-batcher';
import { activeSegments } from './layout.js';
import type { Message, Store } from './store.js';

export interface Hashes {
  readonly segmentHash: number;
  readonly bucketHash: number;
}

/** The high 16 bits of a key's hash choose its segment, and the low 16 bits its bucket. */
export function hashesOf(key: string): Hashes {
  const hash = hashKey(key);
  return { segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
}

/** Stores the messages of an application, as one batch for each segment that has some of their keys. */
export function produce(store: Store, messages: readonly Message[]): void {
  store.transaction((segments) => {
    for (const { range, batches } of activeSegments(segments)) {
      const batch = messages.filter(({ key }) => {
        const hash = hashesOf(key).segmentHash;
        return range.start <= hash && hash <= range.end;
      });
      if (batch.length > 0) batches.push(batch);
    }
  });
}
