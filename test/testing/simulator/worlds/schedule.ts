/** The inputs of a simulation: a schedule, which determines all its events, and the caller's settings. */
import type { Codecs } from '../../../../src/modules/entry/index.js';

/** An event of a simulation. */
export interface SimulationHappening {
  /** The type of the simulated event: a kind of entry to write, a layout change, a request to a controller, or a fault. */
  readonly type: string;
  /** Selects the cluster or direction that the event affects: an index modulo the number of clusters or directions. */
  readonly at: number;
  /** A random number that selects the target of the simulated event, such as a segment or an entry. */
  readonly pick: number;
  /** The time between the previous event and this one, in milliseconds. */
  readonly afterMs: number;
}

/** A move of the first cluster's topic to that of the second. The numbers of partitions are those of `segments`. */
export interface SimulatedMove {
  readonly from: 'classic' | 'scalable';
  readonly to: 'classic' | 'scalable';
  /** The hash by which the applications choose the partition of a classic topic. */
  readonly hash: 'java' | 'go' | 'murmur3';
  /** If true, an operator cuts the move over after the last event. */
  readonly cutsOver: boolean;
}

/** The settings and the events of one simulation. */
export interface SimulationSchedule {
  /** The seed for all random choices of the simulated network, hosts and processes. */
  readonly seed: number;
  /** The initial number of segments of each cluster. */
  readonly segments: readonly number[];
  readonly buckets: readonly number[];
  /** Per cluster, how layouts change: as a whole (`atomic`) or step by step (`plan`). Empty if there are no controllers. */
  readonly hosts: readonly ('atomic' | 'plan')[];
  /** The index of the cluster whose topic begins as a classic one; -1 if there is none. */
  readonly classic: number;
  /** How remotes avoid duplicates: they detect them (`window`), or the replicator reads its copies back (`readBack`). */
  readonly remotes: 'window' | 'readBack';
  /** With `all`, every cluster replicates to every other. With `first`, only the first cluster replicates, to all others. */
  readonly directions: 'all' | 'first';
  readonly failStop: boolean;
  readonly tellsTogether: boolean;
  readonly tellsWatermarks: boolean;
  /** The number of processes that share the segments of a topic for each remote. */
  readonly processes: number;
  /** How long the simulation runs before the first event, in milliseconds. */
  readonly begunMs: number;
  /** The longest network delay between a replicator and a cluster, in milliseconds. */
  readonly delayMs: number;
  /** The TTL of entries in milliseconds; 0 if they do not expire. */
  readonly ttlMs: number;
  /** Present if the topic is moved instead of replicated. */
  readonly move?: SimulatedMove;
  /** True in the scenario `restore`, which has events of its own. */
  readonly restores?: boolean;
  readonly happenings: readonly SimulationHappening[];
}

/** Settings for running a schedule. */
export interface SimulationSettings {
  /** The codecs with which producers compress; default none. */
  readonly codecs?: Codecs;
  /** Only for the scenario `restore`. Default 0, so that the source can delete entries soon, and lose them. */
  readonly maxReplicaLagMs?: number;
  /** Called with one line of text for each event. */
  readonly onTrace?: (line: string) => void;
}
