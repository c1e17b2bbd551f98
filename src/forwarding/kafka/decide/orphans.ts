/** Finds the traces of a topic that was recreated while no process ran. */
import { offsetOf, parseSource, sourceOf } from './positions.js';

const MOST_SHOWN = 20;

export interface StoredSource {
  readonly source: string;
  readonly position: bigint;
}

/** The other topic ids that a destination knows. Once it also knows this id, an earlier start has reported them. */
export function formerTopicIds(stored: readonly StoredSource[], topicId: string): string[] {
  const ids = new Set(stored.flatMap(({ source }) => parseSource(source)?.topicId ?? []));
  return ids.has(topicId) ? [] : [...ids];
}

/** The partitions of this id that the destination has only from an offset of `restartAt` on, as keys of that option. */
export function keysBegunAtOffset(stored: readonly StoredSource[], topicId: string): string[] {
  const sources = new Set(stored.map(({ source }) => source));
  const ids = stored.flatMap(({ source }) => parseSource(source) ?? []).filter((id) => id.topicId === topicId);
  return ids
    .sort((a, b) => a.partition - b.partition)
    .map((id) => sourceOf(id))
    .filter((key) => !sources.has(key));
}

/** Says from which offsets on the destination lacks the records of that topic. */
export function unreadText(stored: readonly StoredSource[], topicId: string): string {
  const places = stored.flatMap(({ source, position }) => {
    const id = parseSource(source);
    return id?.topicId === topicId ? `offset ${offsetOf(position) + 1n} of partition ${id.partition}` : [];
  });
  const rest = places.length > MOST_SHOWN ? `, and in ${places.length - MOST_SHOWN} more partitions` : '';
  return `Unread records of ${topicId} are lost, from ${places.slice(0, MOST_SHOWN).join(', ')}${rest}`;
}
