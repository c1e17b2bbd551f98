/** What the layouts need from the replication. */
import type { Segment } from '../../../modules/layout/index.js';
import type { Caps, PeerState } from '../../../modules/merge-rule/internal.js';
import type { Outcome } from '../../../modules/tasks/index.js';
import type { Now } from '../options.js';
import type { TopicId } from '../store.js';
import type { StoreAccess } from '../store-access.js';
import type { Exchanged, Failed, Refusal } from '../wire/index.js';

interface Place {
  readonly topic: string;
  readonly peer?: string;
  readonly cause?: unknown;
}

/** The shared clock. Its waits and calls never resolve after the end. */
export interface LayoutsClock {
  readonly nowMs: number;
  readonly elapsedMs: number;
  sleep(ms: number): Promise<void>;
  backOff(failures: number): Promise<void>;
  start(task: () => Promise<unknown>): void;
  call<Value>(name: string, work: () => Promise<Value>, place: Place): Promise<Outcome<Value>>;
  report(code: 'callFailed' | 'mergeDropped' | 'capsExceeded', problem: string, place: Place): unknown;
  /** Rejects at the end. */
  untilEnd<Value>(work: Promise<Value>): Promise<Value>;
}

export interface LayoutsOptions {
  readonly access: Pick<StoreAccess<unknown>, 'run'>;
  readonly keepsTags?: boolean | undefined;
  readonly cluster: string;
  readonly caps: Caps;
  readonly now: Now;
  readonly clock: LayoutsClock;
  /** False while the rule of the peer is unknown, because a merge must then wait for that peer. */
  isExcluded(peer: string, topic: string): boolean;
  /** Returns undefined for an absent peer, and unless the rule of the peer admits the topic. */
  exchange(peer: string, topic: TopicId, state: PeerState): Promise<Exchanged | Refusal | Failed> | undefined;
  /** True if no peer needs this sealed segment. */
  isDrained(topic: TopicId, segment: Segment): boolean;
  /** Called after a new layout has been stored. */
  onChanged(name: string): void;
  /** False if the store has several nodes, and the topic is not known to be in the share of this node. Only the owner runs a controller. */
  isOwn(topic: string): boolean;
  /** Rejects with the name of the owner if a new list shows that another node sends the topic. */
  checkOwner(topic: string): Promise<void>;
}
