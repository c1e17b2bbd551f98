import type { SegmentIdentity } from '../../modules/dedup-keys/index.js';
import type { SourcePosition } from '../../modules/entry/index.js';
import type { Layout } from '../../modules/layout/index.js';
import type { CursorRecord, Evidence, Fact, SourceNotes, StoredEntry } from '../core/replication/index.js';
import type { ObservedSegments } from '../core/subscriptions/index.js';
import type { LockedSubscription } from './locked-subscription.js';
import type { SubscriptionRoles } from './private/subscription-roles.js';
import type { WatermarkResult } from './remote-topic.js';

/** One topic on one cluster, as far as it is needed to move consumers to and from that cluster. Failures are rejections. */
export interface SubscriptionCluster {
  readonly cluster: string;
  /** The current layout; undefined if the cluster does not have the topic. */
  layout(): Promise<Layout | undefined>;
  /** For each segment that has entries, a position at or after its last entry, and before all future entries. */
  ends(): Promise<ReadonlyMap<number, SourcePosition>>;
  /** @internal Like `ends`, but asks only these segments. It leaves out those that do not exist. */
  endsOf?(segmentIds: readonly number[]): Promise<ReadonlyMap<number, SourcePosition>>;
  /**
   * Calls `visit` for each entry after a position that consumers would see, in order, until the reader is closed. Without a
   * position, it starts at the first entry. It changes no subscription.
   */
  read(
    segmentId: number,
    after: SourcePosition | undefined,
    visit: (entry: StoredEntry) => void,
  ): Promise<SegmentReader>;
  /** @internal A restored Pulsar topic continues in a new ledger, so its end can be after forgotten entries. */
  entry?(segmentId: number, evidence: Evidence): Promise<Fact<'entry'>>;
  /** @internal The last position of each ledger of a segment. `known` is an earlier answer, which saves requests. */
  ledgers?(segmentId: number, known: readonly SourcePosition[]): Promise<readonly SourcePosition[]>;
  /** @internal The first entry after a position that consumers would see. It costs less than `read`. */
  entryAfter?(segmentId: number, after: SourcePosition | undefined): Promise<StoredEntry | undefined>;
  /** @internal See `EntrySource.notes`. */
  notesTo?(destination: string): Promise<SourceNotes>;
  /** @internal The durable subscriptions of applications. Without it, the setting `subscriptions` can have no pattern. */
  names?(): Promise<readonly string[]>;
  /** The number of connected consumers of applications. Rejects if the topic has no such subscription. */
  consumers(subscription: string): Promise<number>;
  /**
   * The current state of a subscription, without disturbing its consumers. Leaves out only the segments that certainly lack the
   * subscription, and rejects if the state of a segment is unknown.
   */
  observe(subscription: string): Promise<ObservedSegments>;
  /** @internal The backlogs of `observe`, for a cluster on which they alone cost less. */
  backlogs?(subscription: string): Promise<ReadonlyMap<number, number>>;
  /** Returns a handle that locks the subscription at its first call. Rejects if the topic has no such subscription. */
  lock(subscription: string): Promise<LockedSubscription>;
  /** The stored cursors of the replication from another cluster to this one, by source segment. */
  cursorsFrom(source: string): Promise<ReadonlyMap<number, CursorRecord>>;
  /** For a cluster that stores the cursors of the replication from it. It is then asked in place of the other's `cursorsFrom`. */
  cursorsTo?(destination: string): Promise<ReadonlyMap<number, CursorRecord>>;
  /**
   * True if the ledger id of each position is the id of its segment. With `cursorsTo`, this shows the copies of entries that the
   * cluster has forgotten in a restore, before a replicator has noticed it.
   */
  readonly ledgerIsSegment?: boolean;
  /**
   * See `RemoteTopic.watermark`, for the copies from the cluster `source`. It shows the copies that this cluster has forgotten in a
   * restore. Not needed if the cluster stores the cursors of the replication to it.
   */
  watermark?(source: string, from: SegmentIdentity, segmentId: number): Promise<WatermarkResult>;
  /** The paused segments of the replication from another cluster to this one. `undefined` stands for the whole topic. */
  pausedFrom?(source: string): Promise<ReadonlySet<number | undefined>>;
  /**
   * How many separate ranges of acknowledgements a broker stores for a subscription on one segment. It delivers the messages of
   * further ranges again when it loads the segment anew. Absent without a limit.
   */
  storedRanges?(): Promise<number>;
  /** The records for a failover from another cluster to this one. They must survive the loss of that cluster. */
  failoversFrom(source: string): FailoverStore;
  /** @internal Without it, each acknowledgement on this cluster counts as that of a consumer. */
  readonly roles?: SubscriptionRoles;
}

/** A running read of one segment, which passes each entry to a callback. */
export interface SegmentReader {
  /** Resolves when all entries up to a position from `ends` were visited. Rejects if the reader has failed. */
  reach(end: SourcePosition, signal: AbortSignal): Promise<void>;
  close(): Promise<void>;
}

/** How far the consumers of a subscription were on another cluster. The record is plain JSON. */
export interface FailoverRecord {
  /** When the subscription was observed, in milliseconds since the epoch. */
  readonly atMs: number;
  /** An upper bound on the messages that were acknowledged at that time, and would come again. Absent if unknown. */
  readonly repeats?: number;
  /** The entries of the consumers' backlog that a failover may skip, as after a rewind, or on a new mirror. Absent without a sign of any. */
  readonly lacking?: number;
  /**
   * A standby that got the subscription late may have deleted messages that were published up to this time. Absent once the consumers
   * have acknowledged all of them.
   */
  readonly lackingUpToMs?: number;
  /** True if the backlog of the consumers has entries that `evidence` shows as acknowledged. */
  readonly isRewound?: boolean;
  /** The positions that a failover may acknowledge. Store it unchanged. Without it, a failover acknowledges nothing. */
  readonly evidence?: unknown;
}

/** The failover records of one topic and one pair of clusters, by subscription. */
export interface FailoverStore {
  load(): Promise<ReadonlyMap<string, FailoverRecord>>;
  /** The record as this process last saw it. Used only for the status. */
  peek(subscription: string): FailoverRecord | undefined;
  /** Stores a record; undefined removes it. */
  write(subscription: string, record: FailoverRecord | undefined): Promise<void>;
  /** False if another process writes these records. This only saves work: several writers are safe. Default: true. */
  isWriter?(): Promise<boolean>;
}
