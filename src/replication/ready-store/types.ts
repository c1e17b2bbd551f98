/** What the users of both ready stores see. */
import type {
  ClusterFormat,
  ClusterReplication,
  ClusterStore,
  MessageHashes,
  SegmentRead,
  SourcePosition,
  TopicId,
  Write,
} from '../index.js';

/** Opens and builds your batches. Only topics that split need it. */
export interface BatchCodec<Message extends MessageHashes> {
  /** Returns all messages of a batch, in their order, each with the hashes of its key. */
  decode(batch: Uint8Array): readonly Message[];
  /** Returns a batch with these messages. */
  encode(messages: readonly NoInfer<Message>[]): Uint8Array;
}

/** The options that both ready stores have. */
export interface ReadyStoreOptions<Message extends MessageHashes> {
  /** With a codec, topics can split and merge. Give the same codec to each process of each cluster. Default: no topic splits. */
  readonly codec?: BatchCodec<Message> | undefined;
  /** How long a call waits for a connection, a lock or a response. Default 10,000. */
  readonly timeoutMs?: number | undefined;
}

/** The options of `read`. */
export interface ReadOptions {
  /** The position of the last batch that you have handled. Default: the start of the segment. */
  readonly after?: SourcePosition | undefined;
  /** It is required once the topic has split. Default 0. */
  readonly segmentId?: number | undefined;
  /** Default 1,000. A read also stops after about 4 MiB. */
  readonly maxBatches?: number | undefined;
}

/** The options of `deleteOldBatches`. */
export interface RetentionOptions {
  /** The replication of this process, which knows what the peers need. With `none`, batches are deleted even if a peer lacks them. */
  readonly replication: Pick<ClusterReplication<Uint8Array>, 'deletableUpTo' | 'pruneSegments'> | 'none';
  /** Each batch stays in this cluster for at least so long, for your consumers. */
  readonly keepMs: number;
  /** Keeps the batches after this position too. Return undefined to keep the whole segment. */
  consumedUpTo?(topic: TopicId, segmentId: number): SourcePosition | undefined | Promise<SourcePosition | undefined>;
  /** Default: all topics. */
  readonly topic?: string | undefined;
}

/** The topics of one cluster in a database. A batch is bytes. Give the store and its `format` to `replicateCluster`. */
export interface ReadyStore<Message extends MessageHashes = MessageHashes> extends ClusterStore<Uint8Array> {
  /** The `format` for `replicateCluster`. */
  readonly format: ClusterFormat<Uint8Array, Message>;
  /**
   * Stores all batches in their order, or none, and creates the topic if necessary. It resolves when they are durable, with the last
   * write in each segment, for `untilCopied`. A batch has at most 8 MiB, and one call at most 64 MiB.
   */
  append(topic: string, batches: readonly Uint8Array[]): Promise<Write[]>;
  /** Returns the next batches of a segment for a consumer, also the copies from other clusters. A missing topic has none. */
  read(topic: string, options?: ReadOptions): Promise<SegmentRead<Uint8Array>>;
  /** Deletes the batches that are old enough and that no peer needs, in small transactions, and returns their number. */
  deleteOldBatches(options: RetentionOptions): Promise<number>;
  /** Waits for the calls that are under way. Later calls reject. Stop the replication first. */
  close(): Promise<void>;
}
