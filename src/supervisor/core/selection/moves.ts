/** Says which topics are moved, and where to. A move copies one topic into another one, in one direction. */
import { isPattern, matches } from './patterns.js';
import { possibleOwners, sharedDeadLetterTopic } from './retry-names.js';
import { namespaceOf } from './settings.js';
import type { InventoryKind, Move, MoveSettings, Moves } from './types.js';

export const INVENTORY_KINDS: readonly InventoryKind[] = Object.freeze([
  ...(['compacted', 'grown', 'retention', 'expiry', 'policies', 'rights', 'properties', 'schemas'] as const),
  ...(['subscriptions', 'acknowledgements', 'readers', 'retryTopics', 'replicators', 'transactions'] as const),
  ...(['sequenceIds', 'publishOrder', 'messageIds', 'standby', 'unknown'] as const),
]);

/** The entries that `accept` can have, as text. */
export const ACCEPTANCES = `${INVENTORY_KINDS.join(', ')}, messageIds:NAME, acknowledgements:NAME, standby:NAME, unknown:NAME`;

export function isAcceptance(entry: unknown): entry is NonNullable<MoveSettings['accept']>[number] {
  const isNamed = typeof entry === 'string' && /^(messageIds|acknowledgements|standby|unknown):\S/.test(entry);
  return isNamed || INVENTORY_KINDS.some((kind) => kind === entry);
}

/** The most partitions or segments with which a move creates its destination. */
export const MAX_MOVE_SEGMENTS = 1_024;

/** Why a topic cannot be moved while it is replicated: the status and the commands know a direction by its topic and clusters. */
export const REPLICATED_SOURCE = Object.freeze({
  what: 'a topic cannot be replicated and moved at the same time',
  remedy: 'give it `directions: []` under topics, or remove it from moves',
});

/**
 * The move of a topic. A name overrides a pattern, and a longer pattern overrides a shorter one.
 *
 * Clients derive the names of retry and dead-letter topics from that of their topic. So such a topic follows its topic, unless it has
 * an entry of its own. `exists` tells which topics the source's cluster has.
 */
export function moveOf(
  moves: Moves,
  topic: string,
  exists: (topic: string) => boolean = () => false,
): Move | undefined {
  const own = selectedMove(moves, topic);
  if (moves.has(topic)) return own;
  const owners = possibleOwners(topic);
  const owner = owners.find(exists);
  const leading = owner === undefined ? undefined : moveOf(moves, owner, exists);
  const cluster = (leading ?? own)?.from;
  // The retry topic of a destination is a destination too.
  if (cluster !== undefined && owners.some((name) => arrivingAt(moves, cluster, name) !== undefined)) return undefined;
  if (leading === undefined || (own !== undefined && own.from !== leading.from)) return own;
  // Earlier releases have begun this move by its pattern, and its destination must not change on the way.
  if (own !== undefined && topic === sharedDeadLetterTopic(leading.topic)) return own;
  const { from, to, accept, copyAttributes, rate } = leading;
  const as = leading.as + topic.slice(leading.topic.length);
  return own?.to === to && own.as === as ? own : { from, to, accept, copyAttributes, rate, topic, as };
}

/** The move with this source and this destination, if the settings have it. */
export function configuredMove(
  moves: Moves,
  { topic, from, to, as }: Pick<Move, 'topic' | 'from' | 'to'> & { readonly as?: string | undefined },
): Move | undefined {
  return [topic, ...possibleOwners(topic)]
    .map((owner) => moveOf(moves, topic, (name) => name === owner))
    .find((move) => move?.from === from && move.to === to && move.as === as);
}

function selectedMove(moves: Moves, topic: string): Move | undefined {
  const entry = entryOf(moves, topic);
  const settings = entry === undefined ? undefined : moves.get(entry);
  if (entry === undefined || settings === undefined) return undefined;
  // A pattern leaves out destinations. Otherwise, `orders` to `orders-v2` would go on to `orders-v2-v2`.
  if (isPattern(entry) && arrivingAt(moves, settings.from, topic) !== undefined) return undefined;
  return { ...settings, topic, as: renamed(topic, entry, settings.as ?? entry) };
}

/** The entry whose settings apply to a topic. Of two patterns of one length, the later one wins, as under `topics`. */
function entryOf(moves: Moves, topic: string): string | undefined {
  if (!isPattern(topic) && moves.has(topic)) return topic;
  const patterns = [...moves.keys()].filter((entry) => isPattern(entry) && matches(entry, topic));
  return patterns.sort((a, b) => a.length - b.length).at(-1);
}

/** Fills the `*` of `to` with the text that the `*` of `from` matches in a topic. */
function renamed(topic: string, from: string, to: string): string {
  const [start = '', end = ''] = from.split('*');
  return to.replace('*', () => topic.slice(start.length, topic.length - end.length));
}

/** The namespaces of a cluster in which patterns select sources. */
export function movedNamespaces(moves: Moves, cluster: string): readonly string[] {
  const patterns = [...moves].filter(([entry, { from }]) => isPattern(entry) && from === cluster);
  return [...new Set(patterns.map(([entry]) => namespaceOf(entry)))];
}

/** The namespaces of a cluster that have sources, and so can have their retry topics. */
export function sourceNamespaces(moves: Moves, cluster: string): readonly string[] {
  return [...new Set([...moves].flatMap(([entry, { from }]) => (from === cluster ? namespaceOf(entry) : [])))];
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
  for (const [other, { to: cluster, as: otherAs = other }] of moves) {
    if (other === entry) break;
    const shared = cluster === to ? overlapOf(as, otherAs) : undefined;
    if (shared === undefined) continue;
    // An entry that is overridden for the source of that destination sends nothing there.
    if (entryOf(moves, renamed(shared, as, entry)) !== entry) continue;
    if (entryOf(moves, renamed(shared, otherAs, other)) !== other) continue;
    return `${other} is moved to ${shared} too: each move needs a destination of its own`;
  }
  return undefined;
}

/** The name or pattern of the topics that match both arguments, if there are any. */
function overlapOf(a: string, b: string): string | undefined {
  if (!isPattern(a)) return matches(b, a) ? a : undefined;
  if (!isPattern(b)) return matches(a, b) ? b : undefined;
  const [[startA = '', endA = ''], [startB = '', endB = '']] = [a.split('*'), b.split('*')];
  const both = `${startA.length > startB.length ? startA : startB}*${endA.length > endB.length ? endA : endB}`;
  return matches(a, both) && matches(b, both) ? both : undefined;
}
