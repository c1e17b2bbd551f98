/**
 * The state of a topic that one cluster sends to the others (PIP-495, "Layout convergence protocol"): its segments and buckets,
 * its limits for both, and the boundaries that it no longer needs. States are ordered, so that a late or repeated one never
 * replaces a newer one.
 */
import type { Shape } from '../join-lattice/index.js';
import type { HashRange } from '../ring/index.js';

/** The version of the messages between controllers that this package sends. It refuses messages of a later version. */
export const PROTOCOL_VERSION = 1;

/**
 * The boundaries that a cluster no longer needs, recomputed on each auto-scaling run. Any bucket boundary can have a cold mark. A
 * segment boundary can have one only if the two adjacent segments are siblings.
 */
export interface ColdMarks {
  /** The segment boundaries that the cluster no longer needs, ascending, in 1..0xFFFF. */
  readonly segments: readonly number[];
  /** The bucket boundaries that the cluster no longer needs, grouped by segment range. The ranges ascend and do not overlap. */
  readonly buckets: readonly BucketMarks[];
}

/** The cold marks of bucket boundaries that apply to the segments in one hash range. */
export interface BucketMarks {
  readonly range: HashRange;
  /** The marked bucket boundaries, ascending, in 1..0xFFFF. */
  readonly boundaries: readonly number[];
}

/** The empty set of cold marks: the cluster needs all its boundaries. In contrast, undefined means that no policy has run yet. */
export const NO_MARKS: ColdMarks = Object.freeze({ segments: Object.freeze([]), buckets: Object.freeze([]) });

/** The maximum segment and bucket counts that a cluster's auto-scaling policy or operators may request. */
export interface Caps {
  /** The most active segments of a topic, at least 1. */
  readonly maxSegments: number;
  /** The most buckets of one segment, 1..65536. */
  readonly maxEntryBucketsPerSegment: number;
}

/** A cluster's layout state for one topic, as sent to peers. Numbers are safe integers, timestamps are Unix milliseconds. */
export interface PeerState {
  readonly cluster: string;
  /** The controller's election term. It rises with each election, and keeps rising if the topic is recreated. */
  readonly term?: number;
  /** The version of the layout. Each layout change increments it. */
  readonly epoch: number;
  /**
   * A version number that increases with each layout state that the cluster sends. It is never below the current Unix time in
   * milliseconds, so it keeps increasing after a controller failover, even without election terms.
   */
  readonly revision: number;
  /** The cluster's segment and bucket boundaries. While a layout change takes several steps, these are the final boundaries. */
  readonly shape: Shape;
  /** The initial segment boundaries of the topic, if the cluster knows them. */
  readonly base?: readonly number[];
  /** The boundaries that the cluster no longer needs. Absent until the controller has run the auto-scaling policy once. */
  readonly coldMarks?: ColdMarks;
  readonly caps: Caps;
  /** True if the cluster can only make buckets of equal width. */
  readonly equalWidth?: boolean;
  readonly protocolVersion: number;
  readonly sentAtMs: number;
  /** The receiver's election term, as last seen by the sender. */
  readonly receiverTerm?: number;
}

/** True if `candidate` is newer than `known`. Compares the election term (absent is lowest), then epoch, then revision. */
export function isNewer(candidate: PeerState, known: PeerState | undefined): boolean {
  if (known === undefined) return true;
  if (candidate.term !== known.term) return (candidate.term ?? -1) > (known.term ?? -1);
  return candidate.epoch === known.epoch ? candidate.revision > known.revision : candidate.epoch > known.epoch;
}
