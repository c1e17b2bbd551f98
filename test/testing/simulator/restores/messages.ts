/** In a world with restores, the payload of each message is its number. */

import { parseEntry, readBatch } from '../../../../src/modules/entry/index.js';
import type { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import type { StoredEntry } from '../../../../src/supervisor/ports/index.js';

type Pruned = ReadonlyMap<number, readonly StoredEntry[]>;

export function payloadOf(number: number): Uint8Array {
  return new TextEncoder().encode(String(number));
}

/** The entries of each segment, in an order in which consumers can get them: a segment has a higher id than its parents. */
export function entriesOn(topic: MemoryTopic, pruned?: Pruned): (readonly StoredEntry[])[] {
  const ids = [...topic.layout.segments.keys(), ...(pruned?.keys() ?? [])].sort((a, b) => a - b);
  return ids.map((segmentId) => pruned?.get(segmentId) ?? topic.entries(segmentId));
}

export function numbersOn(topic: MemoryTopic, pruned?: Pruned): number[] {
  return entriesOn(topic, pruned).flat().flatMap(numbersIn);
}

export function numbersIn({ bytes }: StoredEntry): number[] {
  const entry = parseEntry(bytes);
  const { markerType, numMessagesInBatch } = entry.metadata;
  if (markerType !== undefined) return [];
  const messages = numMessagesInBatch === undefined ? [entry] : readBatch(entry, {});
  return messages.map(({ payload }) => Number(new TextDecoder().decode(payload)));
}
