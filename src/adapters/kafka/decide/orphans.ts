/** Finds the traces of a topic that was recreated while no process ran. */
import { offsetOf, parseSource } from './positions.js';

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

/** Says from which offsets on the destination lacks the records of that topic. */
export function unreadText(stored: readonly StoredSource[], topicId: string): string {
  const places = stored.flatMap(({ source, position }) => {
    const id = parseSource(source);
    return id?.topicId === topicId ? `offset ${offsetOf(position) + 1n} of partition ${id.partition}` : [];
  });
  const rest = places.length > MOST_SHOWN ? `, and in ${places.length - MOST_SHOWN} more partitions` : '';
  return `Unread records of ${topicId} are lost, from ${places.slice(0, MOST_SHOWN).join(', ')}${rest}`;
}
