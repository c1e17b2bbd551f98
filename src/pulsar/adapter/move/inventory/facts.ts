/** What the brokers report about the two ends of a move, and the form in which the inventory gives each thing a fate. */
import type { InventoryItem } from '../../../../supervisor/core/inventory/index.js';
import type { InventoryKind, Move } from '../../../../supervisor/core/selection/index.js';
import type { Policy, PolicyCall, TopicPolicies, Values } from '../../admin/index.js';
import type { TopicSchema } from '../../protocol/index.js';

/** The attributes of one end. A destination that does not exist yet has those of its namespace only. */
export interface Attributes {
  /** `tenant/namespace/name` */
  readonly name: string;
  /** 0 if the topic is not partitioned, and undefined if it is scalable. */
  readonly partitions: number | undefined;
  /** True if the topic has yet to be created. */
  readonly isMissing?: boolean;
  /** The settings of a broker. Undefined if the credentials may not read them. */
  readonly broker: Values | undefined;
  readonly tenant: Values | 'missing' | 'unreadable';
  readonly namespace: Values | 'missing' | 'unreadable';
  readonly policies: TopicPolicies | 'unreadable';
  /** True if the brokers refuse policies of such a topic. For a classic one, that is tried only if their settings are unreadable. */
  readonly lacksTopicPolicies?: boolean;
  /** Why the policies are unreadable. */
  readonly refusal?: string;
  readonly properties: Values;
  /** That of a scalable topic itself. */
  readonly autoScalePolicy?: unknown;
  readonly schemas: readonly TopicSchema[];
}

export interface SubscriptionFacts {
  readonly name: string;
  /** False for a reader, which keeps its position itself. */
  readonly isDurable: boolean;
  /** True if Pulsar replicates its acknowledgements. */
  readonly isReplicated?: boolean;
  readonly type: string;
  readonly properties: Values;
  /** For each partition that has the subscription: the number of ranges that are acknowledged after an unacknowledged entry. */
  readonly ranges: ReadonlyMap<number, number>;
}

/** The clients of one end. */
export interface Clients {
  /** Those of applications. */
  readonly subscriptions: readonly SubscriptionFacts[];
  readonly accessModes: readonly string[];
  /** A fence does not count. */
  readonly hasExclusiveProducer: boolean;
  /** The clusters from which or to which Pulsar replicates the topic. */
  readonly replicators: readonly string[];
  /** For each partition: the statistics of its replicators, by cluster. */
  readonly replication: readonly Values[];
  readonly openTransactions: number;
  readonly isCompacted: boolean;
  /** The partitions that deduplicate. */
  readonly deduplicating: readonly number[];
}

/** A retry or dead-letter topic that the clients of the source use. */
export interface RetryTopic {
  readonly topic: string;
  /** The name that the clients of the destination derive. */
  readonly as: string;
  readonly state: 'moved' | 'notBegun' | 'notMoved';
}

export interface Facts {
  readonly move: Pick<Move, 'topic' | 'from' | 'to' | 'as' | 'accept' | 'copyAttributes'>;
  readonly source: Attributes & Clients;
  readonly destination: Attributes & Clients;
  readonly retryTopics: readonly RetryTopic[];
  /** The clusters to which isthmus replicates a scalable destination. */
  readonly standbys?: readonly string[];
  /** Why the destination would not work with its standbys. */
  readonly standbyGaps?: readonly StandbyGap[];
  /** True if a cut-over has begun to stop the applications. */
  readonly isStopping?: boolean;
  /** The last sequence id of each producer, if the source deduplicates. */
  readonly sequenceIds: ReadonlyMap<string, bigint>;
  /** True if the move has begun without the compacted view of its source. */
  readonly skipsCompactedView?: boolean;
  /** True if the move has yet to begin, and will mark the destination's namespace with `FILLED_FROM`. */
  readonly willFill?: boolean;
  /** Why the destination has not taken an item, by `InventoryItem.what`. */
  readonly refusals: ReadonlyMap<string, string>;
}

/** One value of a policy, and where it is set. */
export interface Setting {
  readonly policy: Policy;
  readonly value: unknown;
  readonly scope: 'namespace' | 'local' | 'global';
}

/** One reason why a topic does not work on its standby. The texts are the same for all topics with the same cause. */
export interface StandbyGap {
  /**
   * - `shape`: the standby lacks the namespace, or has other partitions.
   * - `replicator`: Pulsar's replicator fails, or the standby does not answer or must reject its copies.
   * - `schemas`: the versions of the topic's own schema conflict under the standby's strategy.
   * - `exclusiveProducers`: the standby's replicator locks a producer out of the active cluster.
   * - `refusal`: the standby can refuse a client that the active cluster accepts.
   * - `policy`: the standby keeps or delivers messages in another way.
   * - `quota`: a backlog that the active cluster allows blocks the producers of the standby.
   * - `hidden`: the policies were not compared. `doubt`: something else was not compared.
   */
  readonly kind:
    | 'shape'
    | 'replicator'
    | 'schemas'
    | 'exclusiveProducers'
    | 'refusal'
    | 'policy'
    | 'quota'
    | 'hidden'
    | 'doubt';
  /** True for a `refusal` that can hit Pulsar's replicator too, which is a producer. */
  readonly mayRejectCopies?: boolean;
  /** True if the definitions of the schemas prove that the standby rejects a version. */
  readonly rejectsSchema?: boolean;
  readonly standby: string;
  readonly what: string;
  readonly remedy: string;
}

/** An item, and how it is carried. While it is carried, `canLose` says what it would mean to leave it behind. */
export interface Entry extends InventoryItem {
  readonly calls?: readonly PolicyCall[];
  /** Take back what `calls` have done, if a cut-over is undone. */
  readonly undoCalls?: readonly PolicyCall[];
  /** The policy that `calls` set. */
  readonly sets?: Setting;
  readonly schemas?: readonly TopicSchema[];
  /** True if the calls change all topics of the destination's namespace. */
  readonly isShared?: boolean;
}

/** This property marks a namespace that a move has created. Its value is `labelOf` the source's namespace. */
export const CREATED_FROM = 'isthmus.createdFrom';

/** Like `CREATED_FROM`, for a namespace that the operator has created, and that has only the topics of the source's. */
export const FILLED_FROM = 'isthmus.filledFrom';

export const COPY = 'set copyAttributes: true, or set it on the destination';

export function left(kind: InventoryKind, what: string, why: string, remedy: string, canLose = false): Entry {
  return { kind, what, fate: 'leftBehind', why, remedy, canLose };
}
