/**
 * Types of the state machine that creates a topic on a remote and starts its replicator. Each topic look-up queries both the
 * local and the remote cluster. The caller must report the result of every effect, except `wake` and `log`, as an event.
 */
import type { CreationPhase } from './cells.js';
import type { Creation, CreationDecision, Reasoning, ReplicationScope } from './decide.js';
import type { CreationPolicy } from './policy.js';
import type { CreationReason } from './reasons.js';
import type { TopicShape } from './shapes.js';

/** The options of a topic creator. All durations are in milliseconds. */
export interface CreationOptions {
  /** By default, topics are created, and replication does not start if the numbers of partitions differ. */
  readonly policy?: CreationPolicy | undefined;
  /** The initial backoff between topic look-ups, in milliseconds; default 100. It doubles with each retry. */
  readonly retryInitialMs?: number | undefined;
  /** The maximum backoff between topic look-ups while no replicator runs, in milliseconds; default 60,000. */
  readonly retryMaxMs?: number | undefined;
  /**
   * The interval between topic look-ups while a replicator runs, in milliseconds; default 60,000. `Infinity` disables these
   * periodic look-ups.
   */
  readonly watchMs?: number | undefined;
}

/** Counts since the topic creator started. An absent count is 0. */
export interface CreationCounters {
  /** Number of topic creation decisions, by reason. */
  readonly decisions: { readonly [reason in CreationReason]?: number };
  /** Number of calls that create a topic or partitions, by kind. */
  readonly creations: { readonly [creation in Creation['type']]?: number };
  /** Number of replicators that were started. */
  readonly starts: number;
  /** Number of running replicators that were stopped. */
  readonly stops: number;
}

export interface CreationState {
  readonly options: {
    readonly [option in keyof CreationOptions]-?: Exclude<CreationOptions[option], undefined>;
  };
  /** The topic creator's request in flight, at most one: a topic look-up (`shapes`) or a create call (`creation`). */
  readonly asking: 'nothing' | 'shapes' | 'creation';
  /** The sequence number of the most recently started topic look-up, counted from 1. */
  readonly lookId: number;
  /** The id of the last topic look-up whose result was evaluated; 0 if there is none yet. */
  readonly decidedLookId: number;
  /** True if a fresh topic look-up was requested while one was in flight. The new one starts when the current one completes. */
  readonly lookAgain: boolean;
  /** True if the look-up in flight follows a create call. If the topic is still missing, the call is retried after a backoff. */
  readonly hasCreated: boolean;
  /** The retry count for the backoff between topic look-ups. Reset when a look-up confirms that replication can continue. */
  readonly attempts: number;
  readonly replicator:
    | { readonly type: 'none' | 'stopping' }
    | { readonly type: 'running'; readonly scope: ReplicationScope };
  /** The latest decision on whether to create or replicate the topic; undefined until the first topic look-up completes. */
  readonly decision?: CreationDecision;
  /** The most recently logged topic creation decision. Used to suppress repeated log lines. */
  readonly logged?: string;
  readonly hasEnded: boolean;
  readonly counters: CreationCounters;
}

/** The timestamp of an event, and a random number in [0, 1) for the jitter of the next delay. */
export interface Drawn {
  readonly nowMs: number;
  readonly random: number;
}

export type CreationEvent =
  /** The timer that the state machine has requested with `wake` has fired. */
  | { readonly type: 'tick' }
  /** Requests a fresh topic look-up, e.g. before opening a producer. If one is already in flight, another follows it. */
  | { readonly type: 'ask' }
  | ({
      readonly type: 'looked';
      readonly lookId: number;
      readonly local: TopicShape;
      readonly remote: TopicShape;
    } & Drawn)
  /** A request to create a topic or partitions has finished. The next topic look-up shows whether it succeeded. */
  | { readonly type: 'created' }
  /** The replicator has reported that the remote topic no longer exists. */
  | { readonly type: 'lost' }
  /** The replicator has stopped. If it could not be started, `failure` is the reason. */
  | ({ readonly type: 'stopped'; readonly failure?: string } & Drawn)
  | { readonly type: 'end' };

export type CreationEffect =
  /** Look up the topic on both clusters, with calls that cannot create anything. */
  | { readonly type: 'look'; readonly lookId: number }
  /** Send one admin request to create a topic or partitions on the remote. */
  | { readonly type: 'create'; readonly creation: Creation }
  /** Start a new replicator. The previous one has stopped. */
  | { readonly type: 'start'; readonly scope: ReplicationScope }
  | { readonly type: 'stop' }
  /** Send a `tick` at this time. Replaces the previous `wake`. */
  | { readonly type: 'wake'; readonly atMs: number }
  /** Log that the decision about creating or replicating the topic has changed. Emitted once per change. */
  | { readonly type: 'log'; readonly change: CreationChange };

/** A new phase of a topic creator, with its reason. */
export interface CreationChange extends Reasoning {
  readonly phase: CreationPhase;
}

export interface CreationStep {
  readonly state: CreationState;
  readonly effects: readonly CreationEffect[];
}
