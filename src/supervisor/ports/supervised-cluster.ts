/**
 * A whole cluster, as the supervisor uses it. A cluster gives what it has: a broker has the source and the layout of its own
 * cluster, and only a remote and a channel for each other one.
 */

import type { Layout } from '../../modules/layout/index.js';
import type { Caps } from '../../modules/merge-rule/internal.js';
import type { LocalPolicy } from '../../replication/convergence/index.js';
import type {
  ExchangeHandler,
  LayoutHost,
  LoadSource,
  PeerChannel,
} from '../../replication/layout-controller/ports/index.js';
import type { Condition } from '../core/health/index.js';
import type { MemoryBudget } from '../core/replication/index.js';
import type { Move, Moves, NamespacePolicies, Selection, TopicSettings } from '../core/selection/index.js';
import type { AuditedTopic, AuditPorts, RepairPorts } from './audited-topic.js';
import type { CursorStore } from './cursor-store.js';
import type { CutoverPorts, CutoverStage } from './cutover.js';
import type { EntrySource } from './entry-source.js';
import type { Finding } from './finding.js';
import type { MeetProcesses, WatchIdle } from './idle-watch.js';
import type { BrokerScaling } from './private/broker-scaling.js';
import type { Operations } from './private/operations.js';
import type { RemoteTopic } from './remote-topic.js';
import type { SchemaTranslator } from './schema-translator.js';
import type { SubscriptionCluster } from './subscription-cluster.js';
import type { TopicAdmin } from './topic-admin.js';

/** Reports something that an operator should know, as one line of text. */
export type Notify = (message: string) => void;

/** If a method rejects, the supervisor reports the error, and repeats the call after a backoff. */
export interface SupervisedCluster {
  readonly name: string;
  /** Returns the ports of a topic. `onRecreated` may be called when the topic was deleted and created again. */
  openTopic(
    topic: string,
    context: { readonly signal: AbortSignal; readonly onRecreated: (deleted?: Layout) => void },
  ): SupervisedTopic | Promise<SupervisedTopic>;
  /** Called once for each result of `openTopic`, when nothing uses it any more. Not repeated if it rejects. */
  closeTopic?(topic: SupervisedTopic): void | Promise<void>;
  /** True while calls queue for the cluster. With this method, topics are opened in turns, so that thousands can start. */
  isBusy?(): boolean;
  /** Needed for the option `sleepAfterMs`, unless the cluster `isRemote`. */
  readonly watchIdle?: WatchIdle;
  /** True if its topics have only `remote`, because the cluster replicates its own entries. */
  readonly isRemote?: boolean;
  /** @internal Needed for `sleepAfterMs` with `sharesSegments`. */
  readonly meetProcesses?: MeetProcesses;
  /** The limits for the layout of a topic; default 64 segments of 1,024 buckets. */
  readonly caps?: Caps;
  /**
   * Returns the channel on which the cluster `from` reaches the layout controllers of this cluster. Default: the controllers of
   * this process.
   */
  channel?(from: string): PeerChannel;
  /**
   * Resolves when this process has become the only leader of the cluster, and rejects when the signal aborts. Only the leader
   * changes layouts. Without this method, this process must be the only one.
   */
  lead?(signal: AbortSignal, onFailure: (reason: string) => void): Promise<ClusterLease>;
  /** True if the sources have `claim`, so that all processes replicate from this cluster. Default: only the leader does. */
  readonly sharesSegments?: boolean;
  /** Makes the cluster usable. It is repeated until it returns no fault. No topic is opened before that. */
  prepare?(signal: AbortSignal, notify: Notify, selection?: Selection): Promise<readonly Finding[]>;
  /**
   * Reports the topics of a namespace: first all, then each change. Resolves when the watch has ended, with the faults that
   * prevented it. The namespace is a name without its last part; it has a `*` only if there is no `readPolicies`. Without this
   * method, the cluster is assumed to have each topic that another cluster has.
   */
  watchTopics?(
    namespace: string,
    onUpdate: (update: TopicListUpdate) => void,
    signal: AbortSignal,
  ): Promise<readonly Finding[]>;
  /** How long a deleted topic stays open, so that it can report `onRecreated`, in milliseconds; default 0. */
  readonly keepDeletedMs?: number;
  /** Checks a topic that is selected by its exact name. It is repeated until it returns no fault, and the topic is then opened. */
  checkTopic?(topic: string, settings: TopicSettings): Promise<readonly Finding[]>;
  /** Reads the policies of all namespaces in which topics can be selected. The findings name those that could not be read. */
  readPolicies?(selection: Selection): Promise<PoliciesRead>;
  /** Returns what the adapter knows to be wrong with a cluster that is ready. Called every few seconds, so it must not wait. */
  conditions?(selection: Selection): Iterable<Condition>;
  /**
   * Makes the cluster keep the messages of a topic for the cluster `to`, although replication cannot start yet. Changes nothing if
   * they are kept already. Returns false if the cluster lacks the topic. Not needed if only `prune` deletes messages.
   * `isDefault` is true if the settings have no `startAt`.
   */
  retain?(topic: string, to: string, startAt: 'earliest' | 'latest', isDefault?: boolean): Promise<boolean>;
  /**
   * Needed for moves from this cluster. Checks both topics, and creates the destination. Returns faults, and changes nothing, if
   * the move cannot begin or go on; the call is then repeated.
   */
  openMove?(move: Move, destination: SupervisedCluster, context: MoveContext): Promise<OpenedMove | readonly Finding[]>;
  /** Needed for moves with a pattern. Returns the classic and the scalable topics of a namespace. */
  listTopics?(namespace: string): Promise<readonly string[]>;
  /** Needed for the setting `createTopics`. */
  readonly topicAdmin?: TopicAdmin;
  /** Needed for the setting `subscriptions`. Also called for a topic that the cluster lacks, and before `prepare`. */
  subscriptions?(topic: string): SubscriptionCluster;
  /** @internal Replaces the operations that are built from the ports of a topic. Undefined if a cluster is of another kind. */
  operations?(clusters: readonly SupervisedCluster[]): Operations | undefined;
  /** @internal Gives an adapter the supervisor's budget for reading ahead, and all clusters. Called before any other method. */
  joinSupervisor?(memory: MemoryBudget, clusters: readonly SupervisedCluster[]): void;
  /** A namespace that is never replicated. */
  readonly stateNamespace?: string;
  /** Called when the supervisor begins to stop. Fails the pending calls if the cluster does not answer. */
  abandonIfUnreachable?(): void;
  /** Called when the supervisor has stopped. */
  close?(): Promise<void>;
}

/** All topics of a namespace, or the change since the previous update. */
export type TopicListUpdate =
  | { readonly type: 'snapshot'; readonly topics: readonly string[] }
  | { readonly type: 'diff'; readonly added: readonly string[]; readonly removed: readonly string[] };

/** The policies that a cluster has read, and the problems that it has found while reading them. */
export interface PoliciesRead {
  /** The policies by `tenant/namespace`. */
  readonly policies: ReadonlyMap<string, NamespacePolicies>;
  readonly findings: readonly Finding[];
}

/** One term of the leadership of a cluster. */
export interface ClusterLease {
  /** An integer of 1..2^32, higher than that of every earlier leader of the cluster. */
  readonly term: number;
  /** Resolves with the reason when the lease is lost. Default: never. */
  readonly ended?: Promise<string>;
  /** True while this process is certain that it has the lease. Default: until `ended` resolves. */
  holds?(): boolean;
  /** Passes the layout requests of other clusters to the handler, until the returned function is called. */
  answerPeers?(handler: ExchangeHandler): () => void;
  /** Lets another process lead. Called when everything that needed the lease has stopped. */
  release?(): Promise<void>;
}

/** One topic on one cluster. Replication from it runs in this process if it has `source` and `cursors`, or `connect`. */
export interface SupervisedTopic {
  source?(to: string): EntrySource;
  cursors?(to: string): CursorStore;
  remote?(from: string): RemoteTopic;
  /**
   * Replaces `source`, `cursors` and the destination's `remote`, if the ports depend on both clusters, or must be closed.
   * `nearCluster` is the supervisor's option of that name.
   */
  connect?(destination: SupervisedTopic, notify: Notify, nearCluster?: string): Promise<DirectionConnection>;
  /** @internal Asked before `connect` if `startAt` is not set. With a fault, the direction waits, and the call is repeated. */
  checkStart?(to: string): Promise<readonly Finding[]>;
  /**
   * Returns the number of entries that each segment keeps for a destination, by segment id. Needed to measure the lag of a direction
   * whose replicator cannot start. If the topic has no subscription for that destination, it is empty or rejects.
   */
  backlogs?(to: string): Promise<ReadonlyMap<number, number>>;
  /** Needed for `verify` and the setting `audit`. Called before each comparison with the topic on the cluster `to`. */
  audit?(destination: SupervisedTopic, to: string): AuditPorts | Promise<AuditPorts>;
  /** Reads this topic as the destination of a comparison. The `audit` of a broker on a storage needs it on the destination. */
  audited?(): AuditedTopic;
  /** Needed on the destination for `verify` with `repair`. */
  repair?(): RepairPorts;
  /** Needed to change the layout. `isLeader` returns false as soon as this process may have lost its lease. */
  layoutHost?(isLeader: () => boolean): LayoutHost;
  /** Splits and merges segments by their load. */
  readonly autoScale?: { readonly policy: LocalPolicy; readonly loads: LoadSource };
  /**
   * Called on the leader before each start of a layout controller, and not repeated if it rejects. `deleted` has the last layouts
   * of the deleted topics of this name. Replication of a recreated topic waits for this call.
   */
  repairLayout?(deleted: readonly Layout[], notify: Notify): Promise<void>;
  /**
   * Called on the leader. When it resolves, the layout controller stops, `repairLayout` is called, and a new controller starts. A
   * rejection is ignored. A topic with this port is also repaired without `convergeLayouts`, when no controller runs.
   */
  untilRepairNeeded?(signal: AbortSignal): Promise<void>;
  /** Keeps the cluster from merging segments by itself. Returns why that failed; it is then repeated every minute. */
  stopAutomaticMerges?(): Promise<string | undefined>;
  /** @internal Replaces `stopAutomaticMerges`. */
  readonly scaling?: BrokerScaling;
  /** Deletes the sealed segments that nothing needs. `hasDrained` is true if no destination needs a segment, even after a failover. */
  prune?(hasDrained: (segmentId: number) => boolean): unknown;
  /** The last known layout, for the status. */
  readonly layout?: Layout | undefined;
  /** Why the layout is not known or not current, for the status. */
  readonly failure?: string | undefined;
}

/** What the supervisor gives a cluster for as long as a move is open. */
export interface MoveContext {
  readonly signal: AbortSignal;
  readonly notify: Notify;
  /** Returns all configured moves. */
  readonly moves?: () => Moves;
  /** @internal */
  readonly selection?: () => Selection;
  /** Returns another cluster of the supervisor, if it can be used now. @internal */
  readonly readyCluster?: (name: string) => SupervisedCluster | undefined;
  /** True while this process is the leader of the source's cluster. */
  readonly isLeader: () => boolean;
  /** Call this when a topic was deleted, or has another number of partitions. The move is closed, and opened again. */
  readonly onChanged: () => void;
  /** Call this when the stage of the cut-over has changed. @internal */
  readonly onStage?: () => void;
  /** Call this when closing the move lifts a fence that this process holds, and the source is not terminated. @internal */
  readonly onFenceLifted?: (stage: CutoverStage) => void;
  /** Resolves when it is the turn of this move to open. Call it once, after a fence is set again. @internal */
  readonly untilTurn?: () => Promise<void>;
}

/** The two topics of a move. */
export interface OpenedMove {
  /** Its `connect` gives the ports of the replicator. */
  readonly source: SupervisedTopic;
  readonly destination: SupervisedTopic;
  readonly cutover: CutoverPorts;
  /** The stage of the cut-over as this process last saw it; undefined before the cut-over. */
  readonly stage: CutoverStage | undefined;
  /** The group with which `isthmus cutover` cuts the move over: the names or patterns in that command, and how far it has come. */
  readonly group?:
    | { readonly name: string; readonly phase: 'preparing' | 'stopping' | 'committing' | 'done' | 'undoing' }
    | undefined;
  /** See `MoveOptions`. @internal */
  readonly usesMovedPosition?: boolean | undefined;
  /** The problems of the move that the adapter knows. Must not wait. */
  conditions?(): Iterable<Condition>;
  /** Called when the replicator has stopped. */
  close(): Promise<void>;
}

/** The ports of one replicator. */
export interface DirectionConnection {
  readonly source: EntrySource;
  readonly remote: RemoteTopic;
  readonly cursors: CursorStore;
  readonly schemas?: SchemaTranslator;
  /** See the replicator's option `remoteNames`. */
  readonly remoteNames?: readonly string[];
  /** The pauses that operators have stored for all processes. The set has segment ids, and `undefined` for the whole topic. */
  readonly pauses?: {
    readonly paused: ReadonlySet<number | undefined>;
    /** The returned function removes the listener. */
    onChange(listener: () => void): () => void;
  };
  /** Why this process cannot claim a segment, for the status. */
  readonly failure?: string | undefined;
  /** Called when the replicator has stopped. */
  close?(): Promise<unknown>;
  /** Called after `close`, unless the replicator restarts. Other processes should now take over the segments. */
  leave?(): void;
}
