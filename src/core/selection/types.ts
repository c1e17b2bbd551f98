export interface Rate {
  readonly bytesPerSecond?: number;
  readonly messagesPerSecond?: number;
}

export type Direction = readonly [from: string, to: string];

export interface TopicSettings {
  /** The (source, destination) cluster pairs of the topic. If empty, the topic is not replicated. */
  readonly directions: readonly Direction[];
  /** Where replication begins if the topic was never replicated before. */
  readonly startAt: 'earliest' | 'latest';
  /** If true, the topic is created where it is missing on a destination cluster. If false, replication waits for it. */
  readonly createTopics: boolean;
  /** If true, topics that isthmus creates get the subscriptions, properties and policies that they have on the source. */
  readonly copyAttributes: boolean;
  /**
   * If true, the layouts of all clusters are made equal. If false, they stay different, and every batch whose messages belong to
   * several remote segments has to be divided.
   */
  readonly convergeLayouts: boolean;
  /** If true, the parts of a divided batch are compressed like the batch. If false, they are sent uncompressed. */
  readonly compressParts: boolean;
  readonly unkeyedBatches: 'inspect' | 'trust';
  /** Messages older than this are not replicated. 0: no limit. Undefined: the TTL of the source cluster applies. */
  readonly messageTtlSeconds: number | undefined;
  /** The rate limit for each direction of the topic. Unlimited if not set. */
  readonly rate: Rate;
  /** The subscriptions to prepare for failover, so that their consumers can resume on another cluster if one is lost. */
  readonly subscriptions: readonly string[];
  /** If true, the messages are compared with their copies continuously. */
  readonly audit: boolean;
  /** The pause between two comparisons of the audit. */
  readonly auditIntervalSeconds: number;
  /** The limit for what the audit of one direction reads from both clusters together. */
  readonly auditBytesPerSecond: number;
}

/** Topic settings as the user gives them. The directions `policy` take the directions from Pulsar's `replication_clusters`. */
export type GivenSettings = Omit<TopicSettings, 'directions'> & {
  readonly directions: readonly Direction[] | 'policy';
};

export interface NamespacePolicies {
  /** The clusters that the policy `replication_clusters` names. */
  readonly clusters: readonly string[];
  /** The message TTL of the namespace, in seconds. With 0, messages do not expire. */
  readonly messageTtlSeconds: number;
}

/** Says which topics are replicated, and how. */
export interface Selection {
  /** The known clusters, by name. Directions with other clusters are ignored. */
  readonly clusters: ReadonlyMap<string, { readonly stateNamespace?: string }>;
  readonly defaults: GivenSettings;
  /** Names of topics, `tenant/namespace/topic`, or patterns with `*`, with the settings that differ from `defaults`. */
  readonly topics: ReadonlyMap<string, Partial<GivenSettings>>;
  /** The namespace for cursors and locks, on clusters without their own. Topics of these namespaces are never selected. */
  readonly stateNamespace?: string | undefined;
  /** The policies of the namespaces, by cluster and `tenant/namespace`. They are read from the clusters. */
  readonly policies: ReadonlyMap<string, ReadonlyMap<string, NamespacePolicies>>;
}
