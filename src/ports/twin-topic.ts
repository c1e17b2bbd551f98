import type { SourcePosition } from '../core/entry/index.js';
import type { StoredEntry } from '../core/replication/index.js';
import type { Acknowledgement, Marks, PartitionCursors, PositionRanges } from '../core/subscriptions/index.js';

/** A durable subscription of a `TwinTopic`. */
export interface TwinSubscription {
  /** True if a consumer of an application is connected to any partition. */
  readonly hasConsumers: boolean;
  /** A number that rises when a consumer asks for messages. It shows consumers that have come and gone. */
  readonly activity: number;
  /** By partition, for those that have the subscription. */
  readonly marks: ReadonlyMap<number, Marks>;
  /** The properties of the application, for the partitions that have some. */
  readonly properties: ReadonlyMap<number, object>;
}

export interface TwinPartition extends PartitionCursors {
  /** By destination cluster: the entries that the brokers' replicator has passed. It may have dropped some of them. */
  readonly replicated: PartitionCursors['acknowledged'];
  /** The positions before the first entry. A new subscription has acknowledged them. */
  readonly deleted: PositionRanges;
  createdAtMs(): Promise<number>;
}

/** The subscriptions of a topic that the brokers replicate themselves, on one cluster. Failures are rejections. */
export interface TwinTopic {
  readonly cluster: string;
  /** Undefined if the cluster does not have the topic. */
  subscriptions(): Promise<ReadonlyMap<string, TwinSubscription> | undefined>;
  /** Leaves out the partitions that the brokers do not report. The other calls take only the partitions that this has returned. */
  partitions(): Promise<ReadonlyMap<number, TwinPartition>>;
  /** Replaces all that is stored with a subscription. */
  mark(subscription: string, partition: number, marks: Marks, properties: object | undefined): Promise<void>;
  /**
   * Visits the entries of a range that consumers would get, until `visit` returns false. It changes no subscription. If an open
   * transaction holds entries back, it calls `onHeldBack` and ends. Without that function, it waits.
   */
  read(
    partition: number,
    range: {
      readonly after: SourcePosition | undefined;
      readonly through: SourcePosition;
      readonly onHeldBack?: (() => void) | undefined;
    },
    visit: (entry: StoredEntry) => boolean,
    signal: AbortSignal,
  ): Promise<void>;
  /**
   * Locks consumers out while it acknowledges, and rejects if one is connected. A missing subscription is created at the first
   * entry. With `brief`, it holds the lock for one round trip, and does not know whether the acknowledgements are stored.
   */
  acknowledge(
    subscription: string,
    partition: number,
    acknowledgements: Iterable<Acknowledgement>,
    way: 'brief' | 'stored',
  ): Promise<void>;
}
