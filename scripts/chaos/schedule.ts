/** Draws the faults of a run from its seed. The same seed and settings give the same schedule. */
import { createHash } from 'node:crypto';

export const CLUSTERS = ['a', 'b', 'c'] as const;

interface KindRule {
  /** How often the kind is in the deck from which faults are drawn. */
  readonly cards: number;
  /** The target of the fault. Two faults never have the same target at the same time. */
  readonly occupies: 'process' | 'link' | 'brokers' | 'layout' | 'policy' | 'operator' | 'consumer';
  /** The shortest and the longest duration, in seconds. */
  readonly seconds: readonly [number, number];
}

/** Long faults outlast the 60 s after which a broker closes a silent connection. */
export const KINDS = {
  killProcess: { cards: 4, occupies: 'process', seconds: [0, 10] },
  hangProcess: { cards: 2, occupies: 'process', seconds: [5, 75] },
  previousRelease: { cards: 1, occupies: 'process', seconds: [10, 20] },
  killBroker: { cards: 1, occupies: 'brokers', seconds: [0, 5] },
  hangBroker: { cards: 1, occupies: 'brokers', seconds: [5, 40] },
  cutLink: { cards: 2, occupies: 'link', seconds: [0, 20] },
  swallowBytes: { cards: 3, occupies: 'link', seconds: [5, 85] },
  holdBytes: { cards: 2, occupies: 'link', seconds: [5, 85] },
  unload: { cards: 2, occupies: 'layout', seconds: [0, 0] },
  split: { cards: 3, occupies: 'layout', seconds: [0, 0] },
  rebucket: { cards: 2, occupies: 'layout', seconds: [0, 0] },
  merge: { cards: 2, occupies: 'layout', seconds: [0, 0] },
  policy: { cards: 4, occupies: 'policy', seconds: [5, 30] },
  pause: { cards: 1, occupies: 'operator', seconds: [3, 15] },
  reset: { cards: 1, occupies: 'operator', seconds: [0, 0] },
  switch: { cards: 2, occupies: 'consumer', seconds: [0, 0] },
  restore: { cards: 6, occupies: 'brokers', seconds: [15, 30] },
} as const satisfies Record<string, KindRule>;

/** Three minutes of faults alternate with a calm minute. Otherwise most faults of a long run would hit a stalled replicator. */
const STORM_MS = 180_000;
const CYCLE_MS = 240_000;

export type Kind = keyof typeof KINDS;
export const ALL_KINDS = Object.keys(KINDS) as Kind[];
/** A backup would bring back a policy, a pause or a consumer's position. */
export const NOT_WITH_RESTORES: readonly Kind[] = ['policy', 'pause', 'reset', 'switch'];

export interface Fault {
  readonly kind: Kind;
  /** Milliseconds since the start of the faults. */
  readonly atMs: number;
  readonly forMs: number;
  /** The cluster that is hit, or beside which the process runs that is hit. */
  readonly cluster: string;
  /** Another cluster: the far end of a link, or the destination of a direction. */
  readonly other: string;
  /** A number in [0, 1) for choices that depend on the state of the run, such as the segment to split. */
  readonly choice: number;
}

/**
 * Returns a fault every 2 to 7 s. They are drawn from a shuffled deck, so that a run of three minutes has all kinds. A card waits
 * while its target is occupied. All faults end within `durationMs`.
 */
export function drawSchedule(
  seed: number,
  durationMs: number,
  kinds: readonly Kind[],
  clusters: readonly string[] = CLUSTERS,
): Fault[] {
  const random = randomOf(seed);
  const between = (low: number, high: number) => Math.round((low + random() * (high - low)) * 1_000);
  const faults: Fault[] = [];
  const busyUntilMs = new Map<string, number>();
  const deck: Kind[] = [];
  for (let atMs = between(2, 7); atMs < durationMs; atMs += between(2, 7)) {
    const leftMs = Math.min(STORM_MS - (atMs % CYCLE_MS), durationMs - atMs);
    if (leftMs <= 0) continue;
    const cluster = pick(clusters, random());
    const other = pick(otherClusters(cluster, clusters), random());
    const isFree = (kind: Kind) => (busyUntilMs.get(targetOf({ kind, cluster, other })) ?? 0) <= atMs;
    if (!deck.some(isFree) && deck.length <= kinds.length) deck.push(...shuffledDeck(kinds, random));
    const kind = deck.find(isFree);
    if (kind === undefined) continue;
    deck.splice(deck.indexOf(kind), 1);
    const [shortest, longest] = KINDS[kind].seconds;
    const forMs = Math.min(between(shortest, longest), leftMs);
    const fault = { kind, atMs, forMs, cluster, other, choice: random() };
    busyUntilMs.set(targetOf(fault), atMs + forMs);
    faults.push(fault);
  }
  return faults;
}

/** Names the target of a fault. */
export function targetOf({ kind, cluster, other }: Pick<Fault, 'kind' | 'cluster' | 'other'>): string {
  const { occupies } = KINDS[kind];
  if (occupies === 'link') return `link ${cluster} to ${other}`;
  return ['process', 'layout', 'policy'].includes(occupies) ? `${occupies} ${cluster}` : occupies;
}

export function otherClusters(cluster: string, clusters: readonly string[] = CLUSTERS): string[] {
  return clusters.filter((other) => other !== cluster);
}

/** Returns the item that a number in [0, 1) stands for. */
export function pick<T>(items: readonly T[], choice: number): T {
  const item = items[Math.floor(choice * items.length)];
  if (item === undefined) throw new Error('there is nothing to choose from');
  return item;
}

function shuffledDeck(kinds: readonly Kind[], random: () => number): Kind[] {
  return kinds
    .flatMap((kind) => Array.from({ length: KINDS[kind].cards }, () => ({ kind, rank: random() })))
    .sort((a, b) => a.rank - b.rank)
    .map(({ kind }) => kind);
}

function randomOf(seed: number): () => number {
  let count = 0;
  return () => createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32BE() / 2 ** 32;
}
