/** The topic to which a replicator writes. */

import type { DedupFloor, SegmentIdentity } from '../../modules/dedup-keys/index.js';
import type { SourcePosition } from '../../modules/entry/index.js';
import type {
  DiscardRule,
  Evidence,
  Reasoned,
  RemoteFailure,
  RemoteSupport,
  RemoteTopicLayout,
  Send,
  SendResult,
  StoredEntry,
} from '../core/replication/index.js';

/** The result of opening a producer. */
export type OpenResult =
  | {
      readonly type: 'opened';
      readonly producer: RemoteProducer;
      /**
       * The last source position that the remote segment has stored from this producer. A partly stored chunked message counts as
       * stored. Only for remotes that keep dedup state (`dedup: 'window'`).
       */
      readonly watermark?: SourcePosition;
    }
  | Reasoned<'sealed'>
  | RemoteFailure;

/** Writes one source segment's entries to one remote segment. Producer names are exclusive. */
export interface RemoteProducer {
  /** @internal The same object for all producers whose sends wait in the queue of one connection. */
  readonly connectionKey?: object | undefined;
  /**
   * Sends an entry without waiting for the result. Results must arrive in send order. With `supports.failStop`, once a send
   * fails, the remote must store no later send, and must fail those with the same result. Exception: if an entry was refused for
   * its content, later entries get `gap` or `ambiguous`, because they may be valid. The replicator resends them: on the same
   * producer if the remote keeps dedup state, otherwise on a new producer.
   */
  send(send: Send): void;
  /**
   * Writes an entry that consumers never see, called a barrier, and returns its position. After that, the remote must not store
   * any entry that an earlier producer of the same name has sent. Rejects if that is not certain. Only for remotes with `dedup:
   * 'readBack'`. `publishTimeMs` is that of the copies that follow, if the barrier should have it instead of the present time: a
   * search by time expects ascending times.
   */
  barrier(publishTimeMs?: number): Promise<SourcePosition>;
  /** Closes the producer and frees its name. Sends that are still in flight get no result. */
  close(): Promise<void>;
}

/** The result of asking a remote segment for its watermark for one source segment. */
export type WatermarkResult =
  /**
   * The remote segment has stored all entries sent to it up to `watermark`; none if `watermark` is absent. `checksum` came with
   * the send at that position, and is `window.checksum(key)`. It shows a source that has gone back in time, and has grown again.
   */
  | {
      readonly type: 'known';
      readonly watermark?: SourcePosition;
      readonly checksum: number | undefined;
      /**
       * `window.floors(key)`, even if the list is empty. Floors prevent duplicates after a crash around a merge, or around a seal
       * within a chunked message. Undefined only if the remote cannot know them.
       */
      readonly floors: readonly DedupFloor[] | undefined;
      /**
       * The last stored send and its checksum, if an incomplete chunked message keeps `watermark` before that send; otherwise null.
       * It shows a restore of either cluster during such a message. Undefined only if the remote cannot know that send.
       */
      readonly last: { readonly position: SourcePosition; readonly checksum?: number | undefined } | null | undefined;
      /** The publish time and the producer of the last stored entry. @internal */
      readonly stamp?: readonly [publishedAtMs: number, producerHash: number];
    }
  /** The segment was deleted. */
  | { readonly type: 'pruned' }
  | RemoteFailure;

/**
 * A subscription on the remote topic that belongs to the replicator. The remote keeps all entries that this subscription has not
 * acknowledged, so that the replicator can read them after a restart.
 */
export interface RemotePin {
  /** The position up to which the subscription has acknowledged all entries of a segment; undefined if there is none. */
  position(segmentId: number): Promise<SourcePosition | undefined>;
  /** The position of a segment's last entry, whichever producer wrote it; undefined if the segment is empty. */
  end(segmentId: number): Promise<SourcePosition | undefined>;
  /** Like `EntrySource.whileIdle`, for the pin. Meanwhile, the replicator does not poll `end`. */
  whileIdle?(signal: AbortSignal): Promise<void>;
  /**
   * Advances the pin by acknowledging a segment's entries up to `position`. Rejects if the topic was recreated since `layouts()`
   * last yielded a layout, because a stale position could acknowledge entries of the new topic.
   */
  move(segmentId: number, position: SourcePosition): Promise<void>;
  /** True while this process waits to connect to the pin of a segment again. Meanwhile, `move` may have no effect. @internal */
  isDisconnected?(segmentId: number): boolean;
  /** If only one process can be connected to the pin, lets another one take that place. @internal */
  offer?(): Promise<void>;
  /**
   * True if the remote has deleted no entry after `position`. The replicator asks this if the pin has passed a checkpoint, and then
   * continues instead of stopping with `pinLost`.
   */
  retains?(segmentId: number, position: SourcePosition): Promise<boolean>;
  /**
   * The limits with which the remote can have deleted entries although the pin kept them. `backlogBytes` is the size of the entries
   * that a segment still has after the pin. Needs `retains`. @internal
   */
  discardRules?(backlogBytes: number): Promise<readonly DiscardRule[]>;
  /**
   * Removes the subscription until `open`, `position` or `move` needs it again; it then starts at the end of each segment. Does so
   * only if `isUnused` resolves to true, and this process has no producer from before that call until the removal. Returns true if
   * the subscription is gone. A pin with this method needs `retains` too.
   */
  release?(isUnused: () => Promise<boolean>): Promise<boolean>;
  /** Removes the subscription, because replication has ended. Does nothing if it does not exist. */
  remove(): Promise<void>;
}

/**
 * The topic of a remote cluster, as the destination of one source cluster. Expected failures are returned as values. If a promise
 * rejects, the call is repeated.
 */
export interface RemoteTopic {
  readonly cluster: string;
  /** A text that identifies this topic uniquely, see `EntrySource.identity`. */
  identity?(): Promise<string | undefined>;
  /** The size of the largest entry that the remote accepts, in bytes. */
  readonly maxEntryBytes: number;
  /** The option that sets `maxEntryBytes`, and its side. The status names it for an entry that is too large. */
  readonly entryLimitName?: string | undefined;
  readonly supports: RemoteSupport;
  /** @internal True if a schema version of another cluster means another schema here. */
  readonly numbersSchemas?: boolean | undefined;
  /** Yields the layout of the topic now and after every change, also to an earlier epoch, until the signal aborts. */
  layouts(signal: AbortSignal): AsyncIterable<RemoteTopicLayout>;
  /**
   * Opens a producer that copies a source segment to a remote segment. A deduplicating remote identifies the producer by
   * `producerKey()`. `onResult` is called once per sent entry, never before `open` has resolved. Returns `unavailable` if the
   * remote topic was recreated and the segment's hash range or buckets differ from the layout that `layouts()` last yielded.
   */
  open(source: SegmentIdentity, segmentId: number, onResult: (result: SendResult) => void): Promise<OpenResult>;
  /**
   * Returns the position up to which a remote segment has all entries of a source segment. If a chunked message is incomplete,
   * the position is before its first chunk. In a sealed segment, the answer must not change any more. Only for remotes with
   * `dedup: 'window'`. The watermark must go back in time together with the entries, so do not answer from a cache.
   */
  watermark(source: SegmentIdentity, segmentId: number): Promise<WatermarkResult>;
  /**
   * Yields the entries of a segment that come after the position `after`, or all from the start if it is undefined. Ends with the
   * entry at `through`, or with the last entry of a sealed segment if `through` is `end`. Barriers may be left out. Throws if it
   * cannot continue. Only for remotes with `dedup: 'readBack'`.
   */
  readBack(
    segmentId: number,
    range: { readonly after: SourcePosition | undefined; readonly through: SourcePosition | 'end' },
    signal: AbortSignal,
  ): AsyncIterable<readonly StoredEntry[]>;
  /**
   * Like `EntrySource.holds`, for a copy that the remote has confirmed. Only for remotes with `dedup: 'readBack'` that report
   * where they store each copy.
   */
  holds?(segmentId: number, evidence: Evidence): Promise<boolean>;
  /** Like `holds`, but also says whether the entry is deleted. @internal */
  stateOf?(segmentId: number, evidence: Evidence): Promise<'same' | 'deleted' | 'gone'>;
  /**
   * Stops the remote from deleting entries that the replicator may have to read after a restart. Needed for remotes with `dedup:
   * 'readBack'` that delete what all subscriptions have acknowledged.
   */
  readonly pin?: RemotePin;
}
