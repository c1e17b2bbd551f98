/** The published types. They name no type of the Kafka client, so they compile without that package. */
import type { ConnectionOptions } from 'node:tls';
import type { ForwardingReport, ShardStatus, TopicDestination, TopicShard } from '../core/index.js';

/** A committed record. Its buffers share their memory with other records, so copy the bytes that you keep or change. */
export interface KafkaRecord {
  readonly key: Buffer | null;
  /** Null for a tombstone. */
  readonly value: Buffer | null;
  readonly headers: readonly KafkaHeader[];
  /** The time of the producer, or of the broker if the topic has `LogAppendTime`. */
  readonly timestampMs: number;
  /** A UUID. A recreated topic has a new id. */
  readonly topicId: string;
  readonly partition: number;
  readonly offset: bigint;
  /** The leader epoch times 2^64, plus the offset. Unlike an offset, it is not reused after an unclean election. */
  readonly position: bigint;
}

/** A header of a record. Several headers can have the same key. */
export interface KafkaHeader {
  readonly key: string;
  readonly value: Buffer | null;
}

/** The connection options of `@platformatic/kafka`. Those that are not listed here are passed on too. */
export interface KafkaClientOptions {
  /** Such as `['kafka-1:9092']`. */
  readonly bootstrapBrokers: readonly (string | { readonly host: string; readonly port: number })[];
  /** Default `isthmus`. */
  readonly clientId?: string | undefined;
  /** `{}` turns TLS on, with Node's certificate authorities. */
  readonly tls?: ConnectionOptions | undefined;
  readonly tlsServerName?: string | boolean | undefined;
  readonly sasl?: KafkaSaslOptions | undefined;
  /** In milliseconds. Default 5,000. */
  readonly connectTimeout?: number | undefined;
  /** In milliseconds. Default 30,000. */
  readonly requestTimeout?: number | undefined;
}

/** The SASL options of `@platformatic/kafka`. A function is called for each authentication. */
export interface KafkaSaslOptions {
  readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512' | 'OAUTHBEARER' | 'GSSAPI';
  readonly username?: string | (() => string | Promise<string>) | undefined;
  readonly password?: string | (() => string | Promise<string>) | undefined;
  readonly token?: string | (() => string | Promise<string>) | undefined;
  /** The extensions that are sent with an OAUTHBEARER token. */
  readonly oauthBearerExtensions?:
    | Record<string, string>
    | (() => Record<string, string> | Promise<Record<string, string>>)
    | undefined;
  /** Replaces the exchange with the broker, as GSSAPI requires. Give it the client's type `SASLCustomAuthenticator`. */
  readonly authenticate?: ((...parameters: never[]) => void) | undefined;
  /** Checks the last response of the broker. By default, a refused OAUTHBEARER token fails. */
  readonly authBytesValidator?:
    | ((authBytes: Buffer, callback: (error: Error | null, authBytes?: Buffer) => void) => void)
    | undefined;
  /** The part of a session after which a connection authenticates again. Default 0.8. */
  readonly reauthFraction?: number | undefined;
  /** A connection authenticates again at least so many milliseconds before its session ends. */
  readonly reauthLeadTime?: number | undefined;
  /** If true, an idle connection authenticates again only before its next request. */
  readonly lazyReauthentication?: boolean | undefined;
}

/**
 * The earliest record, the first record at or after a past time, or the first offset to copy by the number of the partition. A
 * partition without an offset begins at its earliest record.
 */
export type KafkaStart = 'earliest' | Date | { readonly [partition: number]: number | bigint };

/** The options of `openKafkaTopic`. */
export interface KafkaTopicOptions {
  readonly topic: string;
  readonly client: KafkaClientOptions;
  /** Gets failures that are retried, losses, and the reason why a partition stops. A failure is reported at most once a minute. */
  readonly onError: (report: KafkaReport) => void;
  /**
   * Processes with this name divide the partitions, so they must have the same destination. Kafka knows them as the consumer group
   * `GROUP.TOPIC`. Without it, this process reads all partitions.
   */
  readonly group?: string | undefined;
  /**
   * Where a partition begins if the destination does not know it yet. Keep offsets the same in each process and run. Of several
   * times, the destination keeps the earliest. Default `earliest`.
   */
  readonly from?: KafkaStart | undefined;
  /** If true, a partition reports `skipped` and goes on where it would stop as `trimmed`. */
  readonly acceptLoss?: boolean | undefined;
  /**
   * Copies partitions from these offsets, as if the destination did not know them. A key is `TOPIC_ID/PARTITION`, as in the report of
   * the stop. Never remove or change an entry, except after another stop: the offset becomes part of the name of the source.
   */
  readonly restartAt?: Readonly<Record<string, number | bigint>> | undefined;
  /**
   * Declares that the topic is never a mirror of stored records, as in a wiped test cluster or a second region. A topic id that the
   * destination does not know is then copied as a new topic, where it would stop as `otherCluster`. A real mirror would be stored
   * twice. `from` may then have no offsets. Default false.
   */
  readonly newIdIsNewTopic?: boolean | undefined;
}

/** An `Error` that says in partitions and offsets what has happened. */
export interface KafkaReport extends Error {
  /**
   * - `recreated`: the topic has a new id, and is copied as a new topic. If it replaces a topic, unread records of the old topic are lost.
   *   While offsets in `from` would skip records of the new topic, all partitions stop.
   * - `compacted`: compaction may have removed tombstones before they were read, so the destination may keep deleted keys. The copy goes on.
   * - `otherCluster`: the topic may be a mirror of stored records. All partitions stop until `restartAt` names them, or
   *   `newIdIsNewTopic` is set.
   * - `sharedGroup`: a member of the group has another destination. This process copies its partitions too.
   */
  readonly code: ForwardingReport['code'] | 'recreated' | 'compacted' | 'otherCluster' | 'sharedGroup';
  /** It is undefined if a report is about several partitions, as for a failed transaction. The message still names a rejected record. */
  readonly partition?: number | undefined;
  /** The segment of the destination. For PostgreSQL, it is the index of the pool. */
  readonly segmentId?: number | undefined;
  /** The first and the last offset that the report is about, if they are known. */
  readonly firstOffset?: bigint | undefined;
  readonly lastOffset?: bigint | undefined;
}

/** How far one partition of this process is. A number that is not known is undefined. */
export interface KafkaPartitionStatus {
  readonly partition: number;
  readonly state: ShardStatus['state'];
  /** The destination has all records before this offset. */
  readonly nextOffset: bigint | undefined;
  /** The number of offsets from `nextOffset` to the end of the partition, also past an open transaction. */
  readonly lag: number | undefined;
  /** Why the partition is stopped. */
  readonly stop: KafkaReport | undefined;
  /**
   * For how long the partition has not moved, although it lags, its lag is unknown, or it is stopped. It is absent while the partition
   * moves or has no lag, so idle time never counts. A wait for a producer's open transaction counts, and so does the wait for
   * a turn in a backlog, which can last for one write of each other partition.
   */
  readonly stalledMs?: number | undefined;
  /**
   * The stop, or else the latest failed or overdue call that concerns the partition. It comes only with `stalledMs`. A hung call
   * shows here after a minute, and an open transaction never.
   */
  readonly failure?: KafkaReport | undefined;
}

/** The options of `KafkaTopic.forwardTo`. The three numbers are those of `forwardTopic`. */
export interface KafkaForwardOptions {
  readonly signal?: AbortSignal | undefined;
  /** Gets the status of each partition of this process, once a second. */
  readonly onStatus?: ((partitions: readonly KafkaPartitionStatus[]) => void) | undefined;
  /**
   * If true, `forwardTo` resolves when the destination has all that the topic had at the call, and no write is under way. Later
   * records may be stored too. It rejects with the `KafkaReport` of a stop or of a recreated topic, with the reason of the signal,
   * and after `close`. The topic must have no `group`. Default false.
   */
  readonly untilEnd?: boolean | undefined;
  /** Default 8 MiB. A record counts with its uncompressed size, and 64 bytes more. */
  readonly maxBytesInFlight?: number | undefined;
  /** Default 2 MiB. */
  readonly maxJoinedBytes?: number | undefined;
  readonly checkEveryMs?: number | undefined;
}

/** An open topic, for one destination. It is also the `source` of `openPostgresDestination`. */
export interface KafkaTopic {
  /**
   * Runs `forwardTopic` on `shards` until the signal aborts or `close` is called, and closes the topic. It turns reports and status
   * into offsets, and commits the confirmed offsets of a group. It rejects if `onError` or `onStatus` throws. With `untilEnd`, it
   * ends by itself.
   */
  forwardTo(destination: TopicDestination<KafkaRecord>, options?: KafkaForwardOptions): Promise<void>;
  /** The partitions of this process, if you call `forwardTopic` yourself. The first call joins the group. */
  readonly shards: () => Promise<readonly TopicShard<KafkaRecord>[]>;
  readonly positionOf: (record: KafkaRecord) => bigint;
  /** A hash of the key, from 0 to 65535. Records without a key get a hash of their partition, so they keep their order. */
  readonly hashOf: (record: KafkaRecord) => number;
  /** Such as `partition 3, offset 4999`. */
  readonly describe: (record: KafkaRecord) => string;
  /**
   * Takes all sources that the destination knows, before the copy starts. They show what a recreated topic has lost,
   * and whether a topic with a new name may be a mirror.
   */
  readonly onStored: (stored: readonly { readonly source: string; readonly position: bigint }[]) => Promise<void>;
  /** Ends the reads, leaves the group, and closes the connections. It waits for brokers for at most a second. */
  close(): Promise<void>;
}
