/** In a world with restores, the payload of each message is its number. */
import type { MemoryTopic } from '../../adapters/memory/index.js';
import { parseEntry, readBatch } from '../../modules/entry/index.js';
import type { StoredEntry } from '../../ports/index.js';

/** The messages of a topic, in an order in which consumers can get them: a segment has a higher id than its parents. */
export function numbersOn(topic: MemoryTopic, pruned?: ReadonlyMap<number, readonly StoredEntry[]>): number[] {
  const ids = [...topic.layout.segments.keys(), ...(pruned?.keys() ?? [])].sort((a, b) => a - b);
  return ids.flatMap((segmentId) => (pruned?.get(segmentId) ?? topic.entries(segmentId)).flatMap(numbersIn));
}

export function numbersIn({ bytes }: StoredEntry): number[] {
  const entry = parseEntry(bytes);
  const { markerType, numMessagesInBatch } = entry.metadata;
  if (markerType !== undefined) return [];
  const messages = numMessagesInBatch === undefined ? [entry] : readBatch(entry, {});
  return messages.map(({ payload }) => Number(new TextDecoder().decode(payload)));
}
