import type { SourcePosition } from '../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import type { AuditBacklog, TopicLimits } from '../../../supervisor/core/comparison/index.js';
import type { Creation, TopicShape } from '../../../supervisor/core/topic-creation/index.js';
import type { AuditedTopic, AuditStore } from '../../../supervisor/ports/index.js';
import type { QuotaPolicies, ReplicatorSigns, TopicTraffic } from '../decide/index.js';

/** A classic topic on one cluster, and how far the cluster's own replicator has come. */
export interface Replication {
  /** Has one legacy segment for each partition. */
  readonly layout: Layout;
  /** By destination, then by partition: the replicator has sent or dropped all entries up to this position. */
  readonly cursors: ReadonlyMap<string, ReadonlyMap<number, SourcePosition | undefined>>;
  /** By partition: the place before its newest ledger. Each entry that is stored later comes after it. */
  readonly floors: ReadonlyMap<number, SourcePosition | undefined>;
  /** By partition: its last stored entry. */
  readonly ends: ReadonlyMap<number, SourcePosition | undefined>;
  /** By partition: the last entry of each ledger that has one, ascending. */
  readonly ledgers: ReadonlyMap<number, readonly SourcePosition[]>;
  /** The subscriptions of the audit, by their names in `keep`: how many partitions have each. */
  readonly keepers: ReadonlyMap<string, number>;
  /** By the same names, then by partition: the subscription keeps the entries after this position. */
  readonly keptAfter: ReadonlyMap<string, ReadonlyMap<number, SourcePosition | undefined>>;
  /** The names of the other cursors of any partition, also those of readers. */
  readonly subscriptions: ReadonlySet<string>;
  /** The partitions that have a compacted view. */
  readonly compacted: readonly Segment[];
  /** True if a partition has stored an entry since it was loaded. */
  readonly wasWritten: boolean;
}

/** Reads the persistent classic topics of a cluster, each named `tenant/namespace/topic`. A method rejects if the cluster fails. */
export interface ReplicatedTopics {
  /** Returns the topics of a namespace, without their partitions and without system topics. */
  names(namespace: string): Promise<readonly string[]>;
  /** Undefined if the cluster lacks the topic. With a `known` layout, it asks only for those partitions. */
  replication(topic: string, known?: Layout): Promise<Replication | undefined>;
  /** The number of subscriptions and replicators of the first partition that has any. It loads no topic. Undefined without the topic. */
  storedCursors(topic: string): Promise<number | undefined>;
  /** The version of one broker, and the clusters that it knows. Each is undefined if it cannot be read. */
  brokers(): Promise<{ readonly version: string | undefined; readonly clusters: readonly string[] | undefined }>;
  /** True if the brokers drop repeated messages in any partition. Undefined if they do not say. */
  deduplicates?(topic: string): Promise<boolean | undefined>;
  /**
   * With `isFrugal`, a read fetches next to nothing beyond its range, and takes more round trips for that. With `ignoresRetention`,
   * `deletedUpTo` says what the partition stores, even if its present retention would delete nothing. The audit needs that,
   * because the retention may have been raised since its last comparison.
   */
  audited(topic: string, options?: { readonly isFrugal?: boolean; readonly ignoresRetention?: boolean }): AuditedTopic;
  /** Like `audited`, but reads the result of the last compaction before the log. */
  compactedView(topic: string): AuditedTopic;
  /** Keeps the progress of the audit of the direction from the cluster `from` to this one. */
  auditStore(topic: string, from: string): AuditStore;
  /** The directions to this cluster that have such progress. Makes no request, and returns what this process has read so far. */
  storedAudits(): readonly { readonly topic: string; readonly from: string }[];
  /**
   * Keeps the entries of a partition that follow `after`, with a subscription of the audit. Creates it if it is missing. Returns its
   * position before the call, if that is known.
   */
  keep(
    topic: string,
    name: string,
    partition: Segment,
    after: SourcePosition | undefined,
  ): Promise<SourcePosition | undefined>;
  /** Removes that subscription from all partitions. Returns false if `known` does not have it. */
  release(topic: string, name: string, known: Replication | undefined): Promise<boolean>;
  /**
   * The subscriptions of the audit or of another prefix, on the partitions that answer. `onOmitted` gets the failure of each other
   * partition. Sizes and ages are read only under a quota.
   */
  auditBacklogs(
    topic: string,
    otherPrefix?: string,
    onOmitted?: (reason: string) => void,
  ): Promise<readonly AuditBacklog[]>;
  /** Moves such a subscription to the end of its partition. */
  giveWay(backlog: AuditBacklog): Promise<void>;
}

/**
 * The classic topics of a cluster that has a replicator of its own. A name is `tenant/namespace/topic`, with `non-persistent://`
 * before it for such a topic. The methods reject if the cluster fails, and of its own ones only `create` changes it.
 */
export interface ClassicTopics extends ReplicatedTopics {
  /** Returns the topics of all kinds that `selects` accepts by their name without a scheme. Undefined without the namespace. */
  shapes(namespace: string, selects: (topic: string) => boolean): Promise<ReadonlyMap<string, TopicShape> | undefined>;
  /** Returns the clusters to which the policies replicate a topic. */
  destinations(topic: string): Promise<readonly string[]>;
  /** The same, but undefined without the namespace, and for a role that may only consume. Any other failure rejects. */
  visibleDestinations(topic: string): Promise<readonly string[] | undefined>;
  /** Undefined if the cluster lacks the topic. */
  limits(topic: string): Promise<TopicLimits | undefined>;
  /** Likewise. */
  traffic(topic: string): Promise<TopicTraffic | undefined>;
  quotaPolicies(topic: string): Promise<QuotaPolicies>;
  /** The time to live of the messages. 0 without one, and undefined if one may be hidden from the role. */
  ttlSeconds(topic: string): Promise<number | undefined>;
  /** Undefined if the cluster lacks the partition. */
  replicatorSigns(topic: string, partition: number): Promise<ReplicatorSigns | undefined>;
  create(topic: string, creation: Creation): Promise<void>;
}
