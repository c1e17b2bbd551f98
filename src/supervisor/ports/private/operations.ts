/** What verify, reset, end and check need from the clusters. The runtime builds it from the ports of a topic by default. */
import type { Selection } from '../../core/selection/index.js';
import type { AuditPorts, RepairPorts } from '../audited-topic.js';
import type { CursorStore } from '../cursor-store.js';
import type { CheckedClusters } from './check.js';

/** One direction of a topic. */
export interface NamedDirection {
  readonly topic: string;
  readonly from: string;
  readonly to: string;
  /** Only for a move: the name of the destination. */
  readonly as?: string | undefined;
}

/** The number of entries that a source keeps for a direction; `none` if it has no subscription for it. */
export type KeptBacklog = number | 'none' | 'unknown';

/** The subscriptions, cursors and processes of one direction. `reset` and `remove` are safe to repeat after a failure. */
export interface StoredDirection {
  backlog(): Promise<KeptBacklog>;
  /** True if a process replicates the direction, and it is not paused. Undefined if that is unknown. */
  isRunning(): Promise<boolean | undefined>;
  /** Calls `compare` with the ports for one comparison. */
  compare<T>(compare: (ports: AuditPorts, repair: RepairPorts | undefined) => Promise<T>): Promise<T>;
  /** Calls `work` with the cursors of the direction. */
  withCursors<T>(work: (cursors: CursorStore) => Promise<T>): Promise<T>;
  /** Runs `work` while no other process replicates the direction, and again if one has started meanwhile. Rejects if that is not certain. */
  whileHalted<T>(work: () => Promise<T>): Promise<T>;
  /** Forgets what was sent. Without `start`, replication continues after the last acknowledged entry. Needs `whileHalted`. */
  reset(start?: 'earliest' | 'latest'): Promise<void>;
  /** Waits until the processes have stopped replicating a direction that is no longer selected. Rejects if one goes on. */
  untilLeft(): Promise<void>;
  /** With `only`, the records stay. That is asked for only after `allowAutomaticMerges` has failed. */
  remove(only?: 'subscriptions'): Promise<void>;
}

/** The operations on a set of clusters. A cluster outside the set is never contacted. */
export interface DirectionOperations {
  /** The names of the clusters. */
  readonly clusters: readonly string[];
  /** False if the source replicates the topic itself, and this process cannot read it. */
  canRead(topic: string, from: string): Promise<boolean>;
  /** The directions of a topic to the clusters of the set that have records or processes. */
  directionsOf(topic: string): Promise<readonly NamedDirection[]>;
  /** The directions and moves of a topic for which a cluster of the set keeps entries, and whose destination is lost. */
  directionsToLost(topic: string, lost: string, selection: Selection): Promise<readonly NamedDirection[]>;
  direction(direction: NamedDirection): StoredDirection;
  /** Gives a topic its own automatic scaling back. Returns true if that has changed something. */
  allowAutomaticMerges(topic: string, cluster: string): Promise<boolean>;
}

export interface Operations extends DirectionOperations {
  /** Checks the clusters and their topics, and changes nothing. */
  check(selection: Selection): Promise<CheckedClusters>;
}
