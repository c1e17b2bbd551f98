/** The reports and the status of `replicateTopic`. Positions are text, so that a report or a status can be logged as JSON. */
import type { SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';

/** An `Error` that says what has happened, and where. The loop goes on after each report. */
export interface ReplicationReport extends Error {
  readonly code: /** A call of the host has failed or has returned an invalid value, and is retried. `cause` has the error. */
    | 'callFailed'
    /** A call of the host has not answered for a minute. */
    | 'callOverdue'
    /** The destination has refused the copies of a segment for some seconds, for example because a layout change is incomplete, or it keeps no windows. */
    | 'refused'
    /** A batch must be re-batched, and cannot be. It is retried, and blocks its segment. `cause` has the error. */
    | 'blocked'
    /** The destination has lost copies, by a restore or a failover. They are sent again. */
    | 'restored'
    /** The source has deleted batches that the destination lacks, or can lack: before their copy, or before a restore was healed. */
    | 'trimmed'
    /** The source has lost batches or a layout change, by a restore or a failover. Their copies stay on the destination. */
    | 'sourceRestored'
    /** The source has given new batches positions that the destination had seen, so they are dropped as duplicates. */
    | 'reusedPositions';
  /** The source segment. It is undefined for a call that all segments share. */
  readonly segmentId?: number | undefined;
  /** The report is about the batches after this position. */
  readonly after?: string | undefined;
  /** The report is about the batches up to this position. */
  readonly upTo?: string | undefined;
}

/** The type of `onError`. */
export type ReplicationReportListener = (report: ReplicationReport) => void;

/** The copies that the destination has stored since the start of the loop, and the sum of their `sizeOf`. */
export interface PathCounts {
  readonly copies: number;
  readonly bytes: number;
}

/** How far one source segment is. */
export interface ReplicatedSegment {
  readonly segmentId: number;
  /** A segment is `starting` until its progress is loaded, and `waiting` until the destination has all messages of its parents. */
  readonly state: 'starting' | 'waiting' | 'copying' | 'drained';
  /** The destination has all batches up to here, as of its last responses. It falls after a restore of the destination. */
  readonly confirmed: string | undefined;
  /** The batches that are read, and not yet confirmed. The backlog in your store can be larger. */
  readonly unconfirmedBytes: number;
  /** The segment can be blocked by its `parents`, the `budget`, a `batch` that cannot be re-batched, or calls of one side. */
  readonly blockedBy: 'parents' | 'budget' | 'batch' | 'source' | 'destination' | undefined;
  /** The text of the report, if a failure blocks the segment. */
  readonly failure: string | undefined;
}

/** The state of one loop, as JSON. */
export interface ReplicationStatus {
  /** True if the destination has all that the loop has found in its last reads, nothing fails, and no `wake` is outstanding. */
  readonly isCaughtUp: boolean;
  /** The text of the report, while a call that all segments share fails: the read of the layout, or the periodic check. */
  readonly failure: string | undefined;
  /** The batches that were copied verbatim. */
  readonly verbatim: PathCounts;
  /** The parts of batches that were re-batched. */
  readonly rebatched: PathCounts;
  /** Parents come before their children. The list is empty until the layout has been read. */
  readonly segments: readonly ReplicatedSegment[];
}

/** A running `replicateTopic`. */
export interface TopicReplication {
  /** Resolves after the signal has aborted, and rejects if `onError` or `wait` has thrown, or the loop itself. */
  readonly done: Promise<void>;
  /**
   * Reads new batches now, instead of at the next poll: those of one segment, or the layout and all segments. It only shortens the
   * delay, so a missed call does no harm.
   */
  wake(segmentId?: number): void;
  /**
   * True if this destination no longer needs a sealed segment: it has had all messages of the segment and of its ancestors for
   * `maxReplicaLagMs`. Pass the segment from your current layout. Prune it only when this is true for each destination.
   */
  isDrained(segment: Segment): boolean;
  /**
   * The position up to which, inclusively, this destination no longer needs the batches of a segment: it has had them for
   * `maxReplicaLagMs`, and a check has found them after that. Undefined means that it can need them all. Delete only up to the lowest
   * position of all destinations.
   */
  deletableUpTo(segmentId: number): SourcePosition | undefined;
  status(): ReplicationStatus;
}
