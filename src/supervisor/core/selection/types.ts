import type { PartitionHash } from '../../../modules/ring/index.js';
import type { GivenSettings, Rate } from './topic-settings.js';

/**
 * Why the copy of a source can be wrong:
 * - `compacted`: messages that exist only in the compacted view are missing.
 * - `grown`: a key can be out of order, because it changed its partition when partitions were added.
 */
export type SourceFlaw = 'compacted' | 'grown';

/** The kinds of things that the source of a move can have beside its messages. */
export type InventoryKind =
  | SourceFlaw
  | 'retention'
  | 'expiry'
  | 'policies'
  | 'rights'
  | 'properties'
  | 'schemas'
  | 'subscriptions'
  | 'acknowledgements'
  | 'readers'
  | 'publishOrder'
  | 'messageIds'
  | 'retryTopics'
  | 'replicators'
  | 'standby'
  | 'transactions'
  | 'sequenceIds'
  | 'unknown';

/** Where a classic topic is moved from, and what it becomes at its destination. */
export interface MoveSettings {
  /** The cluster of the source. */
  readonly from: string;
  /** The cluster of the destination. It may be that of the source. */
  readonly to: string;
  /** The name of the destination. For a pattern, its `*` gets the text that the pattern's `*` has matched. Default: the same name. */
  readonly as?: string | undefined;
  /** The destination is a classic topic with this number of partitions; with 0, it is not partitioned. */
  readonly partitions?: number | undefined;
  /** The destination is a scalable topic, and is created with this number of segments. */
  readonly segments?: number | undefined;
  /** The hash of the producers that will use the destination. Needed unless its number of partitions divides that of the source. */
  readonly hash?: PartitionHash | undefined;
  /**
   * The kinds of things that may be left behind, and the flaws in spite of which the source is moved. `KIND:NAME` accepts only the
   * items with that name, such as `messageIds:billing` for the consumers of one subscription.
   */
  readonly accept?:
    | readonly (InventoryKind | `${'messageIds' | 'acknowledgements' | 'standby' | 'unknown'}:${string}`)[]
    | undefined;
  /** If true, the destination gets the policies, rights and properties of the source. A missing tenant or namespace is created. */
  readonly copyAttributes?: boolean | undefined;
  readonly rate?: Rate | undefined;
}

/** The move of one topic. */
export interface Move extends MoveSettings {
  /** The name of the source. */
  readonly topic: string;
  readonly as: string;
}

/** The settings of moves, by the name of the source or by a pattern. */
export type Moves = ReadonlyMap<string, MoveSettings>;

/** The settings of a classic topic that Pulsar's own replicator copies. A difference between the clusters is reported. */
export interface ClassicTopicSettings {
  /** If true, the topic is created where it is missing, with the partitions of its source. Default: false. */
  readonly createTopics?: boolean;
  /** With `expand`, a destination that has fewer partitions gets the missing ones. Default: `stop`. */
  readonly onPartitionMismatch?: 'stop' | 'expand';
  /** The subscriptions whose positions follow on the other clusters, so that their consumers can fail over. `*` stands for any text, and `!` before an entry excludes. Default: none. */
  readonly subscriptions?: readonly string[];
  /** The cluster on which their consumers run at first. A stored role is stronger. Default: the only cluster whose consumers acknowledge. */
  readonly active?: string;
  /**
   * If true, the messages are compared with their copies continuously, and kept until then. `positions` does so by the positions that
   * the copies name, and reads only a sample of the originals. Default: false.
   */
  readonly audit?: boolean | 'positions';
}

/** The policies of a namespace that affect replication. */
export interface NamespacePolicies {
  /** The clusters that the policy `replication_clusters` names. */
  readonly clusters: readonly string[];
  /** The message TTL of the namespace, in seconds. With 0, messages do not expire. */
  readonly messageTtlSeconds: number;
}

/** Says which topics are replicated, and how. */
export interface Selection {
  /** The known clusters, by name. Directions with other clusters are ignored. */
  readonly clusters: ReadonlyMap<
    string,
    { readonly stateNamespace?: string; readonly caps?: { readonly maxSegments: number } }
  >;
  readonly defaults: GivenSettings;
  /** Names of topics, `tenant/namespace/topic`, or patterns with `*`, with the settings that differ from `defaults`. */
  readonly topics: ReadonlyMap<string, Partial<GivenSettings>>;
  /** The topics that are moved. Default: none. */
  readonly moves?: Moves | undefined;
  /** @internal By name or pattern. */
  readonly classicTopics?: ReadonlyMap<string, ClassicTopicSettings> | undefined;
  /** The namespace for cursors and locks, on clusters without their own. Topics of these namespaces are never selected. */
  readonly stateNamespace?: string | undefined;
  /** The policies of the namespaces, by cluster and `tenant/namespace`. They are read from the clusters. */
  readonly policies: ReadonlyMap<string, ReadonlyMap<string, NamespacePolicies>>;
}
