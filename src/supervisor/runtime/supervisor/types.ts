/** The interface of the supervisor. */

import type { Codecs } from '../../../modules/entry/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import type { RateLimitSettings } from '../../../modules/rate-limit/index.js';
import type { ControllerStatus } from '../../../replication/convergence/index.js';
import type {
  LayoutController,
  LayoutControllerEvent,
  LayoutControllerOptions,
} from '../../../replication/layout-controller/index.js';
import type { Condition, DirectionAudit, Health, Problem } from '../../core/health/index.js';
import type { MissingDirection } from '../../core/routing/index.js';
import type { ClassicTopicSettings, GivenSettings, MoveSettings, Rate } from '../../core/selection/index.js';
import type {
  Clock,
  CutoverPorts,
  CutoverStage,
  ExchangeHandler,
  Finding,
  OpenedMove,
  Random,
  SupervisedCluster,
} from '../../ports/index.js';
import type { VerifyEvent, VerifyResult } from '../audit/index.js';
import type { ObservedReplication } from '../metrics.js';
import type { ChangedDirection, CheckResult } from '../operations/types.js';
import type { acceptLosses, Replicator, ReplicatorEvent, ReplicatorOptions, ReplicatorStatus } from '../replicator.js';
import type { SharedLimit } from '../shared-limit.js';
import type { FollowedSubscription } from '../subscriptions/index.js';
import type { TopicCreatorEvent } from '../topic-creator.js';

/** The clusters of a supervisor, and its sources of time and random numbers. */
export interface SupervisorPorts {
  /** The clusters, with different names. Only moves can do with one. */
  readonly clusters: readonly SupervisedCluster[];
  /** The clock for timers and timestamps; default: the system clock. */
  readonly clock?: Clock;
  /** The source of random numbers; default: `Math.random`. */
  readonly random?: Random;
}

/** The settings that can change while the supervisor runs. */
export interface SupervisorSettings {
  /**
   * The topics to replicate, by name or by a pattern in which `*` stands for any text without a slash, each with the settings
   * that differ from `defaults`. A name overrides a pattern, and a longer pattern overrides a shorter one.
   */
  readonly topics: Readonly<Record<string, Partial<GivenSettings>>>;
  readonly defaults?: Partial<GivenSettings>;
  /** The topics to move into other topics, by name, or by a pattern with one `*` in its last part. Default: none. */
  readonly moves?: Readonly<Record<string, MoveSettings>> | undefined;
  /** On Pulsar: the classic topics that its own replicator copies, by name, or by a pattern in the last part. Default: none. */
  readonly classicTopics?: Readonly<Record<string, ClassicTopicSettings>> | undefined;
  /** The rate limit for replication to a cluster, shared by all topics, by the name of the cluster. Default: none. */
  readonly rates?: Readonly<Record<string, Rate>>;
}

/** The options of `createSupervisor`: the topics to replicate, and how this process works on them. */
export interface SupervisorOptions extends SupervisorSettings {
  /** Default: `defaultCodecs()`. Batches are divided on other threads only without this option. */
  readonly codecs?: Codecs;
  /**
   * The cluster beside which this process runs. On Pulsar, each direction is replicated by the processes that are nearest to its
   * source. Default: unknown.
   */
  readonly nearCluster?: string | undefined;
  /**
   * A topic sleeps when it has had no entry for this time, and on Pulsar the processes divide the topics. Needs the port `watchIdle`.
   * Default: all topics stay awake in all processes.
   */
  readonly sleepAfterMs?: number | undefined;
  /** The limit on re-batching, shared by all topics. Default: none. */
  readonly budget?: RateLimitSettings;
  /**
   * The memory for the entries that are read ahead, wait or are in flight, shared by all topics; default 128 MiB. Beyond it, each
   * segment and each reader of a Pulsar cluster may hold one entry.
   */
  readonly memoryBytes?: number | undefined;
  /** Options for every replicator. Here, `stopTimeoutMs` is 10,000 by default. */
  readonly replicator?: Omit<
    ReplicatorOptions,
    'codecs' | 'startAt' | 'keepCodec' | 'unkeyedBatches' | 'ttlMs' | 'trace' | 'move'
  >;
  /** Options for every layout controller. Here, `antiEntropyMs` grows from 60,000 to 240,000 with the number of topics. */
  readonly controller?: Omit<LayoutControllerOptions, 'cluster' | 'topic' | 'members' | 'caps' | 'term'>;
  /** Returns the replicator's option `trace` for a direction, or undefined if it is not traced. */
  readonly trace?: (direction: DirectionPlace) => ReplicatorOptions['trace'];
  /** Returns conditions of the host itself, for the list of problems. Called every few seconds. */
  readonly conditions?: () => Iterable<Condition>;
}

/** Names one direction of one topic. */
export interface DirectionPlace {
  readonly topic: string;
  readonly from: string;
  readonly to: string;
}

/** A cluster, a namespace or a topic on a cluster, a topic as a whole, or one direction of a topic. */
export type Place =
  | { readonly cluster: string; readonly namespace?: string; readonly topic?: string }
  | { readonly topic: string }
  | DirectionPlace;

/** Why something is not replicated. The supervisor keeps trying. */
export interface Obstacle extends Finding {
  /** The step that has failed. */
  readonly step:
    | 'prepare'
    | 'readPolicies'
    | 'watchTopics'
    | 'findTopic'
    | 'createTopic'
    | 'retain'
    | 'openTopic'
    | 'openMove'
    | 'connect'
    | 'control';
  readonly place: Place;
}

/** What a supervisor reports to a `for await` loop over it. */
export type SupervisorEvent =
  /** The cluster has passed its checks, and is used from now on. */
  | { readonly type: 'clusterReady'; readonly cluster: string }
  /** A problem has joined or left the list. A change of its cause is not reported. */
  | { readonly type: 'problem'; readonly change: 'began' | 'ended'; readonly problem: Problem }
  /** A step has failed. It is reported again only if the reason changes. */
  | { readonly type: 'obstacle'; readonly obstacle: Obstacle }
  | { readonly type: 'leading'; readonly cluster: string; readonly term: number }
  | { readonly type: 'leadershipLost' | 'cannotLead'; readonly cluster: string; readonly reason: string }
  /** Replication in a direction begins or ends in this process, or restarts because its settings have changed. */
  | ({ readonly type: 'direction'; readonly change: 'started' | 'restarted' | 'stopped' } & DirectionPlace)
  | ({ readonly type: 'replicator'; readonly event: ReplicatorEvent } & DirectionPlace)
  | {
      readonly type: 'controller';
      readonly topic: string;
      readonly cluster: string;
      readonly event: LayoutControllerEvent;
    }
  /** A topic was created on the cluster `to`, or cannot be created. `message` describes the event for a log. */
  | ({ readonly type: 'creation'; readonly event: TopicCreatorEvent; readonly message: string } & DirectionPlace)
  /** A subscription cannot be prepared for the loss of the cluster `from`. It is reported once for each reason. */
  | ({ readonly type: 'failoverAtRisk'; readonly subscription: string; readonly reason: string } & DirectionPlace)
  | { readonly type: 'recreated'; readonly topic: string; readonly cluster: string }
  /** The topic is gone from all clusters, or is no longer selected. Nothing of it is left in this process. */
  | { readonly type: 'forgotten'; readonly topic: string }
  /** A message of an adapter for operators. */
  | {
      readonly type: 'notice';
      readonly place: Place;
      readonly message: string;
      /** @internal The command that finishes a stopped move. The message is a warning then. */
      readonly command?: readonly string[];
    }
  /** A call to an adapter has failed, and is not an obstacle to replication. */
  | { readonly type: 'failed'; readonly place: Place; readonly error: unknown };

/** The state of this process. */
export interface SupervisorStatus extends Health {
  readonly clusters: readonly {
    readonly cluster: string;
    readonly isReady: boolean;
    /** True while this process is the leader of the cluster. */
    readonly isLeader: boolean;
  }[];
  /** The selected topics that some cluster has. */
  readonly topics: readonly SupervisedTopicStatus[];
  readonly obstacles: readonly Obstacle[];
}

/** The status of one topic of a supervisor, with its clusters and directions. */
export interface SupervisedTopicStatus {
  readonly topic: string;
  /** True while the topic sleeps. The lists are empty then, and `lags` has its directions. */
  readonly isAsleep?: boolean;
  /** True for a topic of `classicTopics`. It is listed if it has an audit or subscriptions. `lags` has its directions. */
  readonly isClassic?: boolean;
  /** Present if the topic is moved. `clusters` is empty then. */
  readonly move?: MoveStatus;
  /** The clusters that have the topic. */
  readonly clusters: readonly {
    readonly cluster: string;
    readonly layout?: Layout;
    /** The term of the lease, while this process controls the layout. */
    readonly term?: number;
    readonly controller?: ControllerStatus;
    /** Why the cluster is not reachable, or its layout cannot be changed. */
    readonly failure?: string;
  }[];
  /** The directions for which this process has a replicator. The replicator's status names the destination. */
  readonly directions: readonly { readonly from: string; readonly status: ReplicatorStatus }[];
  readonly subscriptions: readonly FollowedSubscription[];
  /** @internal The subscriptions that the setting of a scalable topic selects, unless there is none. */
  readonly listedSubscriptions?: readonly string[];
  /** @internal Those of them that no direction syncs. */
  readonly unsynced?: readonly string[];
  /** @internal Absent if it is empty. */
  readonly uncovered?: readonly { readonly topic: string; readonly subscription?: string }[];
  /** The directions that are compared continuously. */
  readonly audits?: readonly DirectionAudit[];
  /** The directions that are needed for all connected clusters to get each other's messages. Absent if there are none. */
  readonly missingDirections?: readonly MissingDirection[];
}

/** The progress of a topic's move. */
export interface MoveStatus {
  readonly from: string;
  readonly to: string;
  /** The name of the destination. */
  readonly as: string;
  /** Undefined before the cut-over. */
  readonly stage?: CutoverStage | undefined;
  /** See `OpenedMove.group`. */
  readonly group?: OpenedMove['group'];
  /** The layouts of the two topics; undefined while the move is not open. */
  readonly source?: Layout | undefined;
  readonly destination?: Layout | undefined;
}

/** Controls one direction of a topic in this process. */
export interface DirectionControl {
  /** The current replicator; undefined while none runs. The supervisor starts and stops it. */
  readonly replicator: Replicator | undefined;
  /** Pauses one segment or, without an id, the topic. Unlike `Replicator.pause`, this outlasts a restart of the replicator. */
  pause(segmentId?: number): void;
  /** Undoes `pause` with the same argument. */
  resume(segmentId?: number): void;
  /**
   * Stops the replicator, so that its cursors and subscriptions can be changed, and resolves when it has stopped. A new one starts
   * at `release`, or after `timeoutMs`; default 60,000.
   */
  halt(timeoutMs?: number): Promise<void>;
  /** @internal True from `halt` until the replicator may start again. */
  readonly isHalted?: boolean;
  release(): void;
}

/** The running parts of one topic, on which an operator can act. */
export interface TopicControl {
  /** Undefined unless both clusters have the topic, and the settings have this direction. */
  direction(from: string, to: string): DirectionControl | undefined;
  /** Undefined unless this process controls the layout of the topic on this cluster. */
  controller(cluster: string): LayoutController | undefined;
  /** The argument for `cutOver` and `undoCutover`. Undefined unless the topic is moved, and its move is open. */
  readonly cutover?: CutoverPorts | undefined;
}

/** Limits a call to some directions of a topic. Default: all of them. */
export interface DirectionChoice {
  /** Only the directions from this cluster. */
  readonly from?: string | undefined;
  /** Only the directions to this cluster. */
  readonly to?: string | undefined;
  /** Ends the call, which then rejects. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Replicates many topics. Iterating over it yields the events that occur from then on. While nothing iterates, it prints the events
 * `problem`, `failed` and `notice` with `console.error`. `observeReplication` accepts it.
 */
export interface Supervisor extends AsyncIterable<SupervisorEvent>, Required<Omit<ObservedReplication, 'slowPath'>> {
  /** Starts in the background. Nothing changes on a cluster before this call. A supervisor can be started once. */
  start(): void;
  /** Waits for entries in flight, stores the cursors, releases segments and leases, and closes the clusters. */
  stop(): Promise<void>;
  /**
   * Replaces the settings. Only the directions whose own settings have changed are interrupted. If the settings are invalid,
   * throws `invalidArgument` and changes nothing.
   */
  change(settings: SupervisorSettings): void;
  /**
   * Has all awake topics. `page` limits the sleeping ones: to the first `limit` names that come after `after`, and that contain
   * each word of `search`.
   */
  status(page?: { readonly after?: string; readonly limit?: number; readonly search?: string }): SupervisorStatus;
  /**
   * Resolves when each entry that the topic has now is stored on its destinations, or was left out, for example because it has
   * expired. It covers the directions whose source this process can read, also if another process replicates them. It keeps
   * waiting while a cluster is down or lacks the topic, a segment is paused or an entry is held, so give it a signal. Rejects with
   * `invalidArgument` if there is no such direction, and with `invalidState` if the supervisor does not run. Each call checks
   * that no restore has removed copies. If a loss is not accepted, it rejects with `invalidState` when all other entries of that
   * direction are stored; see `acceptLosses`.
   */
  untilReplicated(topic: string, options?: DirectionChoice): Promise<void>;
  /**
   * Compares the messages that a topic has with their copies, one direction after another, while applications and replicators
   * continue. With `repair`, it sends missing and changed messages again; they arrive after later messages of their keys. Needs the
   * ports `audit` and `repair`. Rejects if a cluster cannot be read. Like `reset`, `end` and `check`, it needs no `start`.
   * For several directions, it reads each cluster once, and keeps what exceeds 8 MiB in an encrypted temporary file.
   *
   * @example
   * ```ts
   * for (const { from, to, result } of await supervisor.verify('orders')) console.log(`${from} -> ${to}: ${result}`);
   * ```
   */
  verify(
    topic: string,
    options?: DirectionChoice & {
      readonly repair?: boolean | undefined;
      /** Leaves out the messages that were published before this time, in milliseconds since the epoch. */
      readonly sinceMs?: number | undefined;
      /** Called for each entry that differs. */
      readonly onEvent?: ((event: VerifyEvent & Omit<DirectionPlace, 'topic'>) => void) | undefined;
    },
  ): Promise<readonly (VerifyResult & Omit<DirectionPlace, 'topic'>)[]>;
  /**
   * Closes the reports of lost messages and of restored clusters, and returns them. It changes no message. A direction is not up to
   * date while a loss stands. A later loss is reported again.
   */
  acceptLosses(
    topic: string,
    options?: DirectionChoice,
  ): Promise<readonly (Awaited<ReturnType<typeof acceptLosses>> & Omit<DirectionPlace, 'topic'>)[]>;
  /**
   * Forgets what was sent, and starts replication again: after the last acknowledged entry, or at `startAt`. With `latest`, the
   * backlog is never replicated. If only the leader of a cluster replicates, call it in that process, or while none runs;
   * otherwise it rejects with `invalidOperation` after 20 seconds. It is safe to repeat.
   */
  reset(
    topic: string,
    options?: DirectionChoice & {
      readonly startAt?: 'earliest' | 'latest' | undefined;
      /** If true, nothing is changed. */
      readonly isDryRun?: boolean | undefined;
    },
  ): Promise<readonly ChangedDirection[]>;
  /**
   * Removes the subscriptions and cursors of the directions that the settings no longer have, so that the sources stop keeping
   * entries for them. Call `change` first: it rejects with `invalidOperation` if all directions are still selected. It needs the
   * leader as `reset` does, and is safe to repeat.
   */
  end(
    topic: string,
    options?: DirectionChoice & {
      /** A cluster that is lost for good, or is no longer among the supervisor's. It is not contacted. */
      readonly lost?: string | undefined;
      /** If true, nothing is changed. */
      readonly isDryRun?: boolean | undefined;
    },
  ): Promise<readonly ChangedDirection[]>;
  /** Finds what would keep the selected topics from being replicated, and changes nothing on a cluster. */
  check(options?: Pick<DirectionChoice, 'signal'>): Promise<CheckResult>;
  /** Undefined for a topic that is not awake in this process. */
  topic(name: string): TopicControl | undefined;
  /** Like `topic`, but runs a sleeping topic here for at least 20 seconds. Waits for at most 10 seconds until it has started. */
  wake(name: string): Promise<TopicControl | undefined>;
  /** Answers the layout requests that other clusters send to a cluster. */
  exchangeHandler(cluster: string): ExchangeHandler;
  /**
   * Calls `prune` of each topic on the clusters that this process leads. Failures are reported as events. Without that port,
   * nothing is deleted, and a `notice` says so, once for each cluster.
   */
  prune(): Promise<void>;
  /** The limit on re-batching. */
  readonly slowPath: SharedLimit;
}

export type TopicPage = NonNullable<Parameters<Supervisor['status']>[0]>;
