import type { SourcePosition } from '../../modules/entry/index.js';
import type { Layout } from '../../modules/layout/index.js';
import type { SegmentHash } from '../../modules/ring/index.js';
import type { CursorRecord, DiscardRule, Evidence, SourceGap, StoredEntry } from '../core/replication/index.js';
import type { LeftEntries } from './private/left-entries.js';
import type { NoteStore } from './private/note-store.js';

/** The result of a read: entries in position order. */
export interface EntryRead {
  readonly entries: readonly StoredEntry[];
  /** True if the segment is sealed and has no entries after the returned ones. */
  readonly ended: boolean;
  /**
   * The range after the start of the read in which the source has no entries any more. A result with a gap has no entries. Only
   * with the option `reportsGaps`. Needed if the source has `deletedUpTo`, or can delete unacknowledged entries without showing it
   * in `acknowledged`. Also needed if `lastPosition` can be that of a marker, such as the commit of a transaction: instead of waiting,
   * return a gap up to the marker with `held: 'nothing'`. The replicator then acknowledges the marker.
   */
  readonly gap?: SourceGap;
}

/** How much one read returns at most. It always returns at least one entry, of any size. */
export interface ReadLimits {
  /** The maximum number of entries per read, at least 1. */
  readonly maxEntries: number;
  /** The maximum total size of the entries per read, in bytes; at least 1. */
  readonly maxBytes: number;
}

/** The exclusive right of one process to replicate a segment to one remote. */
export interface SegmentClaim {
  /** Resolves when the claim on the segment ends (`lost`), or when this process is asked to hand the segment over (`asked`). */
  readonly ending: Promise<'lost' | 'asked'>;
  /** Gives the segment back, so that another process can claim it. */
  release(): Promise<void>;
}

/**
 * The topic from which a replicator reads, through its own subscription. A segment, even a sealed one, stays readable until all
 * its entries are acknowledged. If a method rejects, the replicator treats the source as unreachable and retries.
 */
export interface EntrySource {
  /** The name of the source cluster, which is written into every copied entry. */
  readonly cluster: string;
  /** Needed if the broker does not choose the segment of a key with `hashKey`. */
  readonly segmentHash?: SegmentHash | undefined;
  /**
   * A text that identifies this topic uniquely, independently of the name of its cluster. The replicator stops if source and
   * remote have the same identity, because it would copy the topic to itself. If this method is absent or returns undefined, the
   * replicator does not check the identity. If the promise rejects, the call is repeated, and nothing is sent until it succeeds.
   */
  identity?(): Promise<string | undefined>;
  /** Yields the layout of the topic now and after every change, also to an earlier epoch, until the signal aborts. */
  layouts(signal: AbortSignal): AsyncIterable<Layout>;
  /**
   * Needed only if several processes share the segments of a topic. Resolves when this process has the exclusive right to
   * replicate the segment. Rejects when the signal aborts. Without this method, this process replicates all segments.
   */
  claim?(segmentId: number, signal: AbortSignal): Promise<SegmentClaim>;
  /**
   * Creates the replicator's subscription at the current end of each segment, so that only new entries are replicated. Segments
   * created later are replicated from their start. A failed call may be retried, so it must not move an existing subscription.
   * Needed only if several processes share the topic's segments (see `claim`).
   */
  startAtEnd?(): Promise<void>;
  /**
   * The last position that was ever written in a segment, also if its entry is deleted; undefined if there was none. The
   * replicator uses it to find out whether the source cluster was rebuilt.
   */
  lastPosition(segmentId: number): Promise<SourcePosition | undefined>;
  /**
   * The position up to which the subscription has acknowledged all entries; undefined if there is none. After a crash, it can be
   * lower than that of the last `acknowledge`. It is higher only if the source itself has skipped entries, for example because
   * they expired. With `isStart`, the replicator decides where a segment begins. After a result that is too low, it would replicate
   * entries from before `startAtEnd` or miss a restore, so find the exact position even if that is expensive.
   */
  acknowledged(segmentId: number, options?: { readonly isStart?: boolean }): Promise<SourcePosition | undefined>;
  /**
   * Shows that the source has gone back in time, as after a restored backup or a failover to a replica that lags. Without this
   * method, the replicator reads the entry again, also while another read waits. Returns false if
   * the segment ends before `evidence.position`, or if the entry there has another `entryChecksum`. Returns true if the entry is
   * there, or was deleted with all entries before it. The replicator asks at the start, after each read, and before each
   * acknowledgement. The subscription must go back together with the entries.
   *
   * `emptyUpTo` is only for a source with markers or gaps. The answer is also false if the segment ends before it, or if `read`
   * would return an unacknowledged entry after the evidence and up to `emptyUpTo`. If no entry is settled yet, the evidence is at
   * `emptyUpTo` too, and that range begins with the segment.
   */
  holds?(segmentId: number, evidence: Evidence, emptyUpTo?: SourcePosition): Promise<boolean>;
  /**
   * Entries up to this position may be deleted, and all later ones are kept; undefined if none was deleted. If the remote goes back
   * in time, the replicator sends the kept entries again. The subscription does not protect them, so `read` must report a `gap` for
   * deleted ones. Without this method, the replicator reads the first kept entry, and takes all positions before it for deleted.
   */
  deletedUpTo?(segmentId: number): Promise<SourcePosition | undefined>;
  /** For a source with markers: true if `read` would return no entry after `after` and up to `upTo`, and none was deleted there. */
  hasOnlyMarkers?(
    segmentId: number,
    after: SourcePosition | undefined,
    upTo: SourcePosition,
    signal: AbortSignal,
  ): Promise<boolean>;
  /**
   * The reasons for which the source may have deleted unacknowledged entries, also those that have ended. If one applies, a possible
   * loss is an alarm. Those that cannot have affected the segment may be left out.
   */
  discardRules?(segmentId?: number): Promise<readonly DiscardRule[]>;
  /** @internal Returns one entry, if the segment has it. A source needs this if a `read` must wait for the end of an earlier one. */
  entryAt?(segmentId: number, position: SourcePosition): Promise<StoredEntry | undefined>;
  /** @internal The last time at which a segment is known to have had no entry after a position, in milliseconds since the epoch. */
  emptyAtMs?(segmentId: number, after: SourcePosition | undefined): number | undefined;
  /** @internal The notes are stored on the source, and go back in time with it. */
  readonly notes?: NoteStore | undefined;
  /** @internal True if the limits of both clusters leave room for the later acknowledgements of shared cursor writes. */
  hasBacklogRoom?(segmentId: number): boolean;
  /** @internal */
  readonly leftEntries?: LeftEntries | undefined;
  /** @internal The last position that a reader can get now. Cheaper than `backlog`, but blind to entries after an open transaction. */
  lastReadable?(segmentId: number): Promise<SourcePosition | undefined>;
  /** The number of unacknowledged entries in a segment. If the call rejects, the replicator treats the backlog as unknown. */
  backlog(segmentId: number): Promise<number>;
  /**
   * For a source with markers: entries that `read` never returns, and that the source acknowledges itself when no other entry
   * follows them. Until the signal aborts, the source leaves that to the replicator, and calls `onMarkers` with the position of
   * the last one. The replicator stores its cursor first, so that its successor does not mistake the markers for lost entries.
   */
  watchMarkers?(segmentId: number, onMarkers: (position: SourcePosition) => void, signal: AbortSignal): void;
  /**
   * Waits while the subscription is known to have no backlog, and nothing is written to the topic. May resolve early, and rejects
   * when the signal aborts. Meanwhile, the replicator does not poll `backlog`. So a host can watch all its idle topics together.
   * The status trusts this method, so it must resolve within two minutes after a backlog has appeared.
   */
  whileIdle?(signal: AbortSignal): Promise<void>;
  /**
   * Needed if topics sleep, and `read` can report a `gap`. True if a read waits for a new entry after `position` and has no gap to
   * report, and the subscription is not after `position`. False while the read still opens. A topic sleeps only after true.
   */
  waitsAfter?(segmentId: number, position: SourcePosition | undefined): Promise<boolean>;
  /** @internal Does ahead what `layouts` does first, such as creating the subscription at the first entry. */
  prepare?(): Promise<void>;
  /**
   * @internal A check that began `agoMs` ago has found all copies of these cursors on the remote. A source that keeps acknowledged
   * entries for a failover of the remote learns from it which ones it may delete.
   */
  checked?(cursors: ReadonlyMap<number, CursorRecord>, agoMs: number): Promise<void>;
  /**
   * @internal The latest cursor of `checked` whose entries the source may delete. If a restored remote still has its last copies, the
   * entries up to it need not be sent again.
   */
  lastedCursor?(segmentId: number): Promise<Pick<CursorRecord, 'settled' | 'lastCopies'> | undefined>;
  /** @internal True if the source sets the publish time of each entry from its own clock, just before it stores the entry. */
  readonly setsPublishTimes?: boolean;
  /** @internal A hint: the first read of a claimed segment will probably begin after this position. */
  readAhead?(segmentId: number, after: SourcePosition | undefined): void;
  /** @internal Registers the subscription again, unless that was done within `maxAgeMs`. False if it has failed. */
  renewSubscription?(maxAgeMs: number): Promise<boolean>;
  /**
   * Returns the entries after the position `after`, or from the start of the segment. Waits for the first one, unless the
   * segment is sealed and has no more, or a gap is reported. `after` need not be the position of an entry, and can have a lower ledger
   * id than the whole segment: compare it with `comparePositions`, and return whole entries. Rejects when the signal aborts. Also rejects if the segment does not
   * exist, or the topic was recreated after `layouts` last yielded. A waiting read should reject when the segment
   * goes back to before `after`; otherwise only the next poll of the backlog notices that.
   */
  read(
    segmentId: number,
    after: SourcePosition | undefined,
    options: ReadLimits & { readonly signal: AbortSignal; readonly reportsGaps?: boolean },
  ): Promise<EntryRead>;
  /**
   * Allows the source to delete all entries up to `position`, which can lie between entries, as in `read`. A crash of the source may undo this. Rejects if the topic was
   * recreated, because an old position could acknowledge entries of the new topic. A source with `holds` gets the `evidence`
   * that it has just confirmed. It should reject if that no longer holds, because the source has gone back between the two calls.
   */
  acknowledge(segmentId: number, position: SourcePosition, evidence?: Evidence): Promise<void>;
  /** Removes the subscription, because the topic is not replicated to this remote any more. */
  release(): Promise<void>;
}
