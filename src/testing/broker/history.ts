/** The steps of a history of `testBroker`. All faults are steps, so a history without its needless steps explains a failure. */
import type { Shape } from '../../modules/join-lattice/index.js';
import type { LinkFault } from './simulated-link.js';

export const CLUSTERS = ['east', 'west', 'north'] as const;
export type ClusterName = (typeof CLUSTERS)[number];

export function othersOf(cluster: ClusterName): ClusterName[] {
  return CLUSTERS.filter((other) => other !== cluster);
}

export function forEachCluster<Value>(make: (cluster: ClusterName) => Value): Record<ClusterName, Value> {
  return { east: make('east'), west: make('west'), north: make('north') };
}

/** With Murmur3, each quarter of the segment hashes has keys of both halves of the bucket hashes. */
export const KEYS: readonly string[] = [
  'carla',
  'emil',
  'pia',
  'ben',
  'anna',
  'otto',
  'jan',
  'eve',
  'dan',
  'eva',
  'lea',
];

/** The topics beside the first one. One name begins with the other, as the keys of their rows may do. */
export const FURTHER_TOPICS = ['audit', 'audit2'] as const;

/** A number chooses one of the requests that the broker is known to make. `loops` are the statements outside any call. */
export type Target = 'produce' | 'reshape' | 'prune' | 'expire' | 'loops' | number;

/** The segments begin at 0 and at each boundary. All have that many buckets of equal width. */
export interface Form {
  readonly boundaries: readonly number[];
  readonly buckets: number;
}

export interface PlainAction {
  readonly type:
    | 'consume'
    | 'prune'
    | 'expire'
    | 'pauseReplica'
    | 'crash'
    | 'cut'
    | 'heal'
    | 'catchUp'
    | 'backUp'
    | 'restore'
    | 'failOver'
    | 'breakDecode'
    | 'lose'
    | 'sendCopies'
    | 'rebuild';
}

/** `lateness` counts usual pauses. A `secondWrite` is of another producer, so it need not wait for a `write` that is held. */
export type Action =
  | { readonly type: 'write' | 'secondWrite'; readonly keys: readonly string[]; readonly times: number }
  | { readonly type: 'writeTopic'; readonly topic: string; readonly keys: readonly string[] }
  | { readonly type: 'deleteTopic'; readonly topic: string }
  | { readonly type: 'reshape'; readonly form: Form }
  | { readonly type: 'readTopic'; readonly maxBatches?: number | undefined }
  | PlainAction
  | { readonly type: 'unreliableLink' | 'unreliableStore'; readonly seed: number }
  | { readonly type: 'strike'; readonly fault: LinkFault; readonly request: number; readonly lateness: number }
  | { readonly type: 'failInTurn'; readonly target: Exclude<Target, 'loops'> }
  | { readonly type: 'replayInTurn'; readonly request: number }
  | { readonly type: 'hold' | 'crashWithin'; readonly target: Target; readonly statements: number };

/** A usual pause is enough for a copy to arrive, and a long one for a retry. A broker may keep a drained segment for a `minute`. */
export type Pause = 'none' | 'short' | 'usual' | 'long' | 'minute';

/** `peer` is the other end of a link. */
export type Step = Action & { readonly cluster: ClusterName; readonly peer: ClusterName; readonly pause: Pause };

export interface History {
  readonly steps: readonly Step[];
}

export function shapeOfForm({ boundaries, buckets }: Form): Shape {
  const entryBucketSplits = Array.from({ length: buckets - 1 }, (_, i) => ((i + 1) * 0x10000) / buckets);
  const cells = [0, ...boundaries].map((start, i) => {
    return { range: { start, end: (boundaries[i] ?? 0x10000) - 1 }, entryBucketSplits };
  });
  return { cells };
}

/** The optional parts of a setup, of its broker and of its store. */
export type Hook =
  | 'reshape'
  | 'prune'
  | 'expire'
  | 'topics'
  | 'deleteTopic'
  | 'intercept'
  | 'interceptDecode'
  | 'backUp'
  | 'pauseReplica'
  | 'life'
  | 'secondStore'
  | 'keepsTags'
  | 'reader'
  | 'shiftClock';

/** What a run without faults has shown about a broker. */
export interface Habits {
  /** The names of its requests. Those that carry copies are listed more often, so that more faults strike them. */
  readonly requests: readonly string[];
  /** The length of a tick. A copy needs a few. */
  readonly tickMs: number;
  readonly lacking: readonly Hook[];
  /** False also for a broker that shows no store, and so lacks no hook for tags. */
  readonly keepsTags: boolean;
}

export function requestOf({ requests }: Habits, pick: number): string {
  return requests[pick % requests.length] ?? '';
}
