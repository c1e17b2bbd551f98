/** What goes into and comes out of the state machine that replicates a segment: options, events, effects and reports. */

import type { DedupFloor } from '../../../../modules/dedup-keys/index.js';
import type { Codecs, DecodeLimits, SourcePosition } from '../../../../modules/entry/index.js';
import type { MoveOptions, SourceSegment } from '../../../../modules/fit-checks/internal.js';
import type { HashRange } from '../../../../modules/ring/index.js';
import type { HoldReason, ReplicatorCounters } from '../counters.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import type { LossNotice, SourceLoss } from '../cursor/losses.js';
import type { Failure } from '../lanes/failures.js';
import type { FoundCopy } from '../recovery/found.js';
import type {
  RemoteSupport,
  RemoteTopicLayout,
  SchemaTranslation,
  Send,
  SendResult,
  StoredEntry,
} from '../remote-values.js';
import type { StopReason } from '../stop-reasons.js';

/** Options for replication. Times are in milliseconds, sizes in bytes. */
export interface SegmentOptions {
  readonly codecs: Codecs;
  /**
   * The TTL in milliseconds: older entries are skipped instead of replicated. Absent or 0 means no TTL. If this machine's clock
   * is ahead of the source cluster's, entries expire too early.
   */
  readonly ttlMs?: number | undefined;
  /**
   * How to route a batch whose metadata suggests that its messages have no keys. `inspect` (default) opens the batch to check for
   * keys; `trust` sends it unopened.
   */
  readonly unkeyedBatches?: 'inspect' | 'trust' | undefined;
  /**
   * If true (default), the parts of a re-batched entry use the compression codec of the original batch. If false, a part is
   * compressed only if it would otherwise exceed the remote's size limit.
   */
  readonly keepCodec?: boolean | undefined;
  /** The names with which a producer can list the remote among the clusters of a message. Default: the name of the remote. */
  readonly remoteNames?: readonly string[] | undefined;
  /**
   * Makes the replication a move into another topic, which may be on the same cluster. A move sends all messages, also copies
   * from other clusters. It stops if the number of partitions of a classic source or destination changes.
   */
  readonly move?: MoveOptions | undefined;
  readonly limits?: DecodeLimits | undefined;
  /**
   * If true, each entry gets the schema version that the remote uses for its schema. A replicator's default is
   * true if it has the port `schemas` or writes to Pulsar, otherwise false.
   */
  readonly translateSchemas?: boolean | undefined;
  /**
   * The maximum bytes of unsettled entries buffered in memory; default 64 MiB. The buffer grows beyond 8 MiB only if the remote's
   * latency would otherwise limit throughput. A single entry larger than the limit is still replicated. A supervisor also limits
   * the sum of all segments, see `memoryBytes`.
   */
  readonly windowBytes?: number | undefined;
  /**
   * One permit of the re-batching limit covers several small batches, up to this number of bytes. Each permit costs a turn of the
   * event loop, so a busy process would otherwise re-batch only a few entries per second. The default of `createReplicator` is
   * 64 KiB (2 MiB for a move), or what the limit allows in 100 ms if that is less. Otherwise each batch needs a permit of its own.
   */
  readonly permitBytes?: number | undefined;
  /** The maximum number of entries per read from the source segment; default 500. */
  readonly maxReadEntries?: number | undefined;
  /** The cursor is stored each time that it has passed this number of entries; default 1,000. See also `cursorDelayMs`. */
  readonly cursorEntries?: number | undefined;
  /** The maximum delay between advancing the cursor and persisting it, in milliseconds; default 1,000. */
  readonly cursorDelayMs?: number | undefined;
  /** The initial retry backoff in milliseconds; default 100. It doubles after each further failure, up to `retryMaxMs`. */
  readonly retryInitialMs?: number | undefined;
  /** The maximum retry backoff in milliseconds; default 30,000. */
  readonly retryMaxMs?: number | undefined;
  /** How long to wait for a message's missing chunks before treating its other chunks as ordinary entries; default 1 hour. */
  readonly chunkExpiryMs?: number | undefined;
  /**
   * The maximum number of entries read ahead of the cursor; default 100,000. If an incomplete chunked message blocks the cursor
   * at this limit, the replicator stops waiting for its missing chunks.
   */
  readonly maxSpanEntries?: number | undefined;
  /**
   * Only for remotes that are read back. If set, a producer opens at its first entry, and closes after it has been quiet for this
   * time, in milliseconds. `createReplicator` uses it only if the pin has `release`, with a default of 5 minutes.
   */
  readonly restMs?: number | undefined;
}

/** The default values of `SegmentOptions`. */
export const DEFAULT_SEGMENT_OPTIONS = Object.freeze({
  windowBytes: 64 * 1024 * 1024,
  maxReadEntries: 500,
  cursorEntries: 1_000,
  cursorDelayMs: 1_000,
  retryInitialMs: 100,
  retryMaxMs: 30_000,
  chunkExpiryMs: 3_600_000,
  maxSpanEntries: 100_000,
});

/** The options of a segment replicator, with defaults applied. */
export type ResolvedOptions = SegmentOptions & Readonly<Record<keyof typeof DEFAULT_SEGMENT_OPTIONS, number>>;

/** What a `SegmentReplicator` must know before its first event. */
export interface SegmentReplicatorStart {
  readonly source: SourceSegment;
  readonly sourceCluster: string;
  readonly remoteCluster: string;
  /** The size of the largest entry that the remote accepts, in bytes. */
  readonly maxEntryBytes: number;
  /** See `RemoteTopic.entryLimitName`. */
  readonly entryLimitName?: string | undefined;
  readonly supports: RemoteSupport;
  readonly options: SegmentOptions;
  /** The source segment's cursor record, with `session` set to the session of this process. */
  readonly record: CursorRecord;
  /** If true, cursor records get the field `caughtUpAtMs`. */
  readonly notesCatchUp?: boolean;
  /** These counters are shared by all segments of a replicator. */
  readonly counters: ReplicatorCounters;
}

/** The result of asking a sealed remote segment which source entries it has stored. */
export type Recovery =
  /** The remote segment has all source entries up to this position. Absent if it has none. */
  | { readonly type: 'watermark'; readonly watermark?: SourcePosition | undefined }
  /**
   * The copies read back from a sealed remote segment. `end` is that segment's last position, absent if it is empty.
   * `lastPosition` is the source segment's last position, fetched after the read-back.
   */
  | {
      readonly type: 'copies';
      readonly copies: readonly FoundCopy[];
      readonly end: SourcePosition | undefined;
      readonly lastPosition: SourcePosition | undefined;
    }
  | { readonly type: 'pruned' }
  | { readonly type: 'failed'; readonly reason: string }
  /** Reading back failed because the pin was lost, or because another process has taken over the source segment. */
  | LaneStop;

/** What the caller tells a `SegmentReplicator`: a command, a change, or the result of an effect. */
export type SegmentEvent =
  /**
   * Starts replication of a source segment once its parent segments are drained. `acknowledged` is the position of the
   * replicator's subscription on the source. `isRebuilt` is true if the source topic was recreated since the last cursor write.
   * `onlyMarkers` is true if the subscription has passed nothing but markers after the cursor.
   */
  | {
      readonly type: 'start';
      readonly acknowledged?: SourcePosition | undefined;
      readonly isRebuilt?: boolean;
      readonly onlyMarkers?: boolean;
      /** True if the remote has a copy of the entry at `acknowledged`, which the source has deleted. */
      readonly isLastCopied?: boolean;
    }
  /** The replicator's subscription on the source has advanced to this position, possibly through an operator or TTL expiry. */
  | { readonly type: 'acknowledged'; readonly position: SourcePosition }
  | { readonly type: 'layout'; readonly layout: RemoteTopicLayout }
  /** The size limit of the remote has changed. A held entry is tried again with the new one. */
  | { readonly type: 'limit'; readonly maxEntryBytes: number; readonly entryLimitName?: string | undefined }
  | {
      readonly type: 'read';
      readonly readId: number;
      readonly entries: readonly StoredEntry[];
      readonly ended: boolean;
      /** The source has no entries up to this position any more. `loss` is present if it may have had some. */
      readonly gap?: { readonly upTo: SourcePosition; readonly loss?: SourceLoss | undefined } | undefined;
    }
  | { readonly type: 'readFailed'; readonly readId: number; readonly reason: string }
  /** Answers a read of new entries for which the memory is short. It is repeated when some entries are settled. */
  | { readonly type: 'readDeferred'; readonly readId: number }
  | {
      readonly type: 'opened';
      readonly laneId: number;
      /** The remote segment's watermark. Absent if it has stored no entry of the source segment. */
      readonly watermark?: SourcePosition | undefined;
      /** What the segments before the remote segment have stored after its watermark. */
      readonly floors?: readonly DedupFloor[] | undefined;
      /**
       * The last position of the source segment, fetched after the remote reported its watermark. If the watermark is higher, the
       * source has lost entries that it once sent, for example because its cluster was rebuilt.
       */
      readonly lastPosition?: SourcePosition | undefined;
      /** The copies of source entries read back from the remote segment. `end` is that segment's last position. */
      readonly copies?: readonly FoundCopy[] | undefined;
      readonly end?: SourcePosition | undefined;
    }
  /**
   * Reports a piece of a long read-back ahead of `opened` (with `laneId`) or of `recovered` (without it), so that no step handles
   * all copies at once. The chunks of a sealed segment must come with `recovered`, which shows whether their message is complete.
   */
  | {
      readonly type: 'found';
      readonly segmentId: number;
      readonly laneId?: number | undefined;
      readonly copies: readonly FoundCopy[];
      readonly lastPosition: SourcePosition;
    }
  /** Answers an effect `open` with `unlessEmpty`: the remote segment has no entry, and no producer was opened. */
  | { readonly type: 'empty'; readonly laneId: number }
  | { readonly type: 'openFailed'; readonly laneId: number; readonly failure: Failure | LaneStop }
  | { readonly type: 'result'; readonly laneId: number; readonly result: SendResult }
  | { readonly type: 'recovered'; readonly segmentId: number; readonly recovery: Recovery }
  /**
   * Reports the last position of a remote segment (`at`). That position becomes the checkpoint once the cursor has reached the
   * current end of the source segment (`until`). The runtime must fetch the remote position first. With the option `restMs`,
   * `until` is needed only together with `isSearched`.
   */
  | {
      readonly type: 'end';
      readonly segmentId: number;
      readonly at: SourcePosition;
      readonly until?: SourcePosition | undefined;
      /** If true, the runtime has read the segment up to `at` and keeps the copies. `until` is the last entry with a copy. */
      readonly isSearched?: true;
    }
  /** The runtime has tried to read a remote segment without a producer, but the entries after the checkpoint are deleted. */
  | { readonly type: 'searchLost'; readonly segmentId: number; readonly reason: string }
  | { readonly type: 'granted' }
  | {
      readonly type: 'written';
      /** @internal True if only the progress was stored, in a write that many segments share. */
      readonly isShared?: boolean;
    }
  | { readonly type: 'writeFailed'; readonly reason: string }
  | { readonly type: 'writeFenced'; readonly session: number }
  | { readonly type: 'translated'; readonly version: string; readonly translation: SchemaTranslation }
  | { readonly type: 'skip'; readonly position: SourcePosition }
  /** The runtime has learnt something that it adds to the cursor record, so the cursor must be stored. */
  | { readonly type: 'store' }
  | { readonly type: 'pause' }
  | { readonly type: 'resume' }
  /** Shut down gracefully: stop sending, wait for in-flight sends, and persist the cursor. */
  | { readonly type: 'stop' }
  | { readonly type: 'wake' };

/** A remote segment whose end the runtime should report regularly. */
export interface FollowedSegment {
  readonly segmentId: number;
  readonly checkpoint: SourcePosition | undefined;
  /** True if copies may be unknown and no producer can be opened now. The runtime then searches the segment up to its end. */
  readonly mustSearch: boolean;
}

/** Why a lane cannot continue: its pin was lost, which needs an operator, or another process took over the source segment. */
export interface LaneStop {
  readonly type: Extract<StopReason, 'pinLost'> | 'superseded';
  readonly reason: string;
}

/** What a `SegmentReplicator` asks its caller to do. If an effect needs an answer, its comment names the event. */
export type SegmentEffect =
  /** Read entries from the source segment. The runtime responds with a `read` or `readFailed` event with the same `readId`. */
  | {
      readonly type: 'read';
      readonly readId: number;
      readonly after: SourcePosition | undefined;
      readonly maxEntries: number;
      readonly maxBytes: number;
    }
  /**
   * Open a producer on a remote segment. The runtime responds with an `opened` or `openFailed` event. If the remote does not
   * deduplicate, the runtime first reads that segment from `checkpoint` to find entries that are already replicated.
   */
  | {
      readonly type: 'open';
      readonly laneId: number;
      readonly segmentId: number;
      readonly checkpoint: SourcePosition | undefined;
      /** If true, the replicator knows all its copies in this segment. The runtime only has to find the end of the segment. */
      readonly knowsCopies?: true;
      /** If true, no entry waits for the producer. If the segment has no entry either, the runtime responds with `empty`. */
      readonly unlessEmpty?: true;
    }
  | { readonly type: 'close'; readonly laneId: number }
  /** Send an entry to the remote. The runtime responds with one `result` event. */
  | { readonly type: 'send'; readonly laneId: number; readonly send: Send }
  /** Find out which source entries a sealed remote segment has stored. The runtime responds with a `recovered` event. */
  | {
      readonly type: 'recover';
      readonly segmentId: number;
      readonly checkpoint: SourcePosition | undefined;
      /** See the effect `open`. */
      readonly knowsCopies?: true;
    }
  /** Request a rate limiter permit to open a batch of this size. The runtime responds with a `granted` event. */
  | { readonly type: 'acquire'; readonly bytes: number }
  | { readonly type: 'release' }
  /** Persist the cursor record. The runtime responds with a `written`, `writeFailed` or `writeFenced` event. */
  | { readonly type: 'write'; readonly record: CursorRecord }
  /** Tell the source that it may delete all entries up to this position. */
  | { readonly type: 'acknowledge'; readonly position: SourcePosition }
  /** Look up the remote's version of a source schema. The runtime responds with a `translated` event. */
  | { readonly type: 'translate'; readonly version: string; readonly bytes: Uint8Array }
  /** Set a timer that delivers a `wake` event at this time. It replaces any previous timer. */
  | { readonly type: 'wake'; readonly atMs: number }
  | { readonly type: 'notice'; readonly notice: SegmentNotice }
  /** The source segment is sealed and fully replicated. Its replicator emits no further effects. */
  | { readonly type: 'drained' }
  /** The segment replicator has completed a requested shutdown, and emits no further effects. */
  | { readonly type: 'stopped' };

/** A replication event, such as a held entry, that is reported to the host because it may need an operator's attention. */
export type SegmentNotice =
  | {
      readonly type: 'held';
      readonly position: SourcePosition;
      readonly reason: HoldReason;
      readonly message: string;
    }
  | { readonly type: 'skipped'; readonly position: SourcePosition; readonly reason: 'operator' }
  | { readonly type: 'stoppedBy'; readonly reason: StopReason; readonly message: string }
  | LossNotice
  /**
   * The first entry of the segment whose key has a `hash` outside its `range`. It is replicated, but may reach the wrong remote
   * segment, and its key may lose its order. Either a producer has chosen the wrong segment, or the source lacks `segmentHash`.
   */
  | {
      readonly type: 'keyOutsideRange';
      readonly position: SourcePosition;
      readonly hash: number;
      readonly range: HashRange;
    }
  /** A chunked message never became complete. Its producer has probably crashed. */
  | { readonly type: 'chunksGivenUp'; readonly uuid: string; readonly position: SourcePosition };

/** The reason why a segment does not make progress at the moment. */
export type SegmentWait =
  /** Another process owns the segment, or none does yet. Do: If none has it for minutes, restart the one that shows it. */
  | { readonly for: 'claim' }
  /** The segments from which it was split or merged come first, to keep the order. Do: See what they wait for. */
  | { readonly for: 'parents' }
  /** The segments of the destination are not known yet. Do: Check that its brokers answer. */
  | { readonly for: 'layout' }
  /** All entries that the source has delivered are replicated. Do: Nothing, if the backlog is 0. */
  | { readonly for: 'entries' }
  /** Entries were sent, and the destination has not answered yet. Do: Check its load and its storage. */
  | { readonly for: 'results' }
  /** A segment of the destination does not accept entries yet. Do: Remove the reason, such as an open transaction. */
  | { readonly for: 'remoteSegment'; readonly segmentId: number; readonly reason: string }
  /** The limit for re-batching is reached. Do: Make the layouts equal, or raise `budget`. */
  | { readonly for: 'budget' }
  /** The rate limit is reached. Do: Raise `rate` of the topic, or of the destination cluster. */
  | { readonly for: 'rateLimit' }
  /** A schema is being copied to the destination. Do: Grant the permission to add schemas, or allow the schema there. */
  | { readonly for: 'schema'; readonly reason: string }
  /** The progress is not stored yet. Do: Check that the state topic of the destination can be written. */
  | { readonly for: 'cursor' }
  /** The segment cannot be read from the source. Do: Check that its brokers answer. */
  | { readonly for: 'source'; readonly reason: string }
  /** The segment has stopped. Do: Look up the reason for which it has stopped. */
  | { readonly for: 'operator'; readonly reason: StopReason; readonly message: string }
  /** The segment is sealed and replicated, or the replicator is stopping. */
  | { readonly for: 'nothing' };

/** How far a `SegmentReplicator` is, and what it waits for. */
export interface SegmentReport {
  readonly segmentId: number;
  readonly state: 'waiting' | 'running' | 'stopped' | 'drained';
  readonly waitingFor: SegmentWait;
  /** All source entries up to this position are stored on the remote, or were skipped. */
  readonly settled?: SourcePosition;
  /** How many entries were read from the source and are not on the remote yet. */
  readonly unsettledEntries: number;
  readonly unsettledBytes: number;
  /** The number of source entries read ahead of the cursor, including those that the remote has already stored. */
  readonly spanEntries: number;
  /** The publish time of the oldest entry that is not on the remote, in milliseconds since the epoch. Absent if there is none. */
  readonly unsettledSinceMs?: number;
  readonly held?: { readonly position: SourcePosition; readonly reason: HoldReason; readonly message: string };
  readonly lanes: readonly LaneReport[];
  /** When this process last skipped an entry because of the TTL, in milliseconds since the epoch. */
  readonly expiredAtMs?: number;
  /** When this process last found a key outside the range of the segment, in milliseconds since the epoch. */
  readonly keyOutsideRangeAtMs?: number;
  /** See `CursorRecord.losses`. */
  readonly losses?: readonly SourceLoss[];
}

/** The state of the send queue to one remote segment. */
export interface LaneReport {
  readonly segmentId: number;
  readonly state: string;
  readonly inFlight: number;
  readonly queued: number;
  readonly failure?: string;
}
