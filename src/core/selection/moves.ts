/** Says which topics are moved, and where to. A move copies one topic into another one, in one direction. */
import { isPattern, matches } from './patterns.js';
import { namespaceOf } from './settings.js';
import type { Move, Moves, SourceFlaw } from './types.js';

export const SOURCE_FLAWS: readonly SourceFlaw[] = Object.freeze(['compacted', 'grown']);

/** The most partitions or segments with which a move creates its destination. */
export const MAX_MOVE_SEGMENTS = 1_024;

/** Why a topic cannot be moved while it is replicated: the status and the commands know a direction by its topic and clusters. */
export const REPLICATED_SOURCE = Object.freeze({
  what: 'a topic cannot be replicated and moved at the same time',
  remedy: 'give it `directions: []` under topics, or remove it from moves',
});

/** The move of a topic. A name overrides a pattern, and a longer pattern overrides a shorter one. */
export function moveOf(moves: Moves, topic: string): Move | undefined {
  const named = isPattern(topic) ? undefined : moves.get(topic);
  if (named !== undefined) return { ...named, topic, as: named.as ?? topic };
  const patterns = [...moves].filter(([entry]) => isPattern(entry) && matches(entry, topic));
  const [longest] = patterns.sort(([a], [b]) => b.length - a.length);
  if (longest === undefined) return undefined;
  const [pattern, settings] = longest;
  // A pattern leaves out destinations. Otherwise, `orders` to `orders-v2` would go on to `orders-v2-v2`.
  if (arrivingAt(moves, settings.from, topic) !== undefined) return undefined;
  const [start = '', end = ''] = pattern.split('*');
  const matched = topic.slice(start.length, topic.length - end.length);
  return { ...settings, topic, as: (settings.as ?? pattern).replace('*', () => matched) };
}

/** The namespaces of a cluster in which patterns select sources. */
export function movedNamespaces(moves: Moves, cluster: string): readonly string[] {
  const patterns = [...moves].filter(([entry, { from }]) => isPattern(entry) && from === cluster);
  return [...new Set(patterns.map(([entry]) => namespaceOf(entry)))];
}

/** Returns the first entry whose destinations include a topic, or all topics of a pattern. */
function arrivingAt(moves: Moves, cluster: string, topic: string): string | undefined {
  return [...moves].find(([entry, { to, as = entry }]) => to === cluster && matches(as, topic))?.[0];
}

/** Returns the rule that one entry of `moves` breaks, if any. */
export function moveConflict(moves: Moves, entry: string): string | undefined {
  const settings = moves.get(entry);
  if (settings === undefined) return undefined;
  const { from, to, as = entry, partitions, segments, hash } = settings;
  const stars = (name: string) => name.split('*').length - 1;
  if (stars(entry) > 1 || isPattern(namespaceOf(entry))) return 'a move allows one *, in the last part of the name';
  if (stars(as) !== stars(entry) || isPattern(namespaceOf(as))) {
    return `as is ${as}: it must have ${isPattern(entry) ? 'one * in its last part' : 'no *'}, like the source`;
  }
  const partition = [entry, as].find((name) => /-partition-\d+$/.test(name));
  if (partition !== undefined) return `${partition} is the name of a partition: name the whole topic`;
  if (from === to && as === entry) return 'a topic cannot be moved onto itself: set as, or another cluster in to';
  if (segments !== undefined && (partitions ?? hash) !== undefined) {
    return 'segments is for a scalable destination, and partitions and hash are for a classic one';
  }
  const before = arrivingAt(moves, from, entry);
  if (before !== undefined) return `it is the destination of ${before}: a move cannot begin where another one ends`;
  const first = arrivingAt(moves, to, as);
  return first === entry ? undefined : `${first} is moved to ${as} too: each move needs a destination of its own`;
}
