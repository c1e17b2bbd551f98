import type { SourcePosition } from '../core/entry/index.js';
import type { Layout } from '../core/layout/index.js';
import type { StoredEntry } from '../core/replication/index.js';

/** The result of a read: entries in position order. */
export interface EntryRead {
  readonly entries: readonly StoredEntry[];
  /** True if the segment is sealed and has no entries after the returned ones. */
  readonly ended: boolean;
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
  /**
   * A text that identifies this topic uniquely, independently of the name of its cluster. The replicator stops if source and
   * remote have the same identity, because it would copy the topic to itself. If this method is absent or returns undefined, the
   * replicator does not check the identity. If the promise rejects, the call is repeated, and nothing is sent until it succeeds.
   */
  identity?(): Promise<string | undefined>;
  /** Yields the layout of the topic now and after every change, until the signal aborts. */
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
   * they expired.
   */
  acknowledged(segmentId: number): Promise<SourcePosition | undefined>;
  /** The number of unacknowledged entries in a segment. If the call rejects, the replicator treats the backlog as unknown. */
  backlog(segmentId: number): Promise<number>;
  /**
   * Waits while the subscription is known to have no backlog, and nothing is written to the topic. May resolve early, and rejects
   * when the signal aborts. Meanwhile, the replicator does not poll `backlog`. So a host can watch all its idle topics together.
   */
  whileIdle?(signal: AbortSignal): Promise<void>;
  /**
   * Returns the entries after the position `after`, or from the start of the segment. Waits for the first one, unless the segment
   * is sealed and has no more. Rejects when the signal aborts. Also rejects if the segment does not exist, or the topic was
   * recreated after `layouts` last yielded.
   */
  read(
    segmentId: number,
    after: SourcePosition | undefined,
    options: ReadLimits & { readonly signal: AbortSignal },
  ): Promise<EntryRead>;
  /**
   * Allows the source to delete all entries up to `position`. A crash of the source may undo this. Rejects if the topic was
   * recreated, because an old position could acknowledge entries of the new topic.
   */
  acknowledge(segmentId: number, position: SourcePosition): Promise<void>;
  /** Removes the subscription, because the topic is not replicated to this remote any more. */
  release(): Promise<void>;
}
