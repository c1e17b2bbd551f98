/**
 * The interface of a local policy, which decides by the load of its own cluster. Its splits and bucket changes take effect
 * immediately, unless the layout would exceed the limits of any cluster. It does not merge segments, but marks boundaries as no
 * longer needed (cold).
 */
import type { Layout } from '../../modules/layout/index.js';
import type { Caps, ColdMarks } from '../../modules/merge-rule/internal.js';

/** The average traffic of one segment, as measured by the host. Rates are per second. */
export interface SegmentLoad {
  readonly msgRateIn: number;
  readonly bytesRateIn: number;
  readonly msgRateOut: number;
  readonly bytesRateOut: number;
  /** Timestamp of the last significant load change. A segment is merged only after its load has stayed low for a while. */
  readonly changedAtMs: number;
}

/** The input from which an auto-scaling policy makes its decision. */
export interface PolicyView {
  readonly layout: Layout;
  /** The load of each segment, by segment id. Segments missing from this map are exempt from load-based splits and merges. */
  readonly loads: ReadonlyMap<number, SegmentLoad>;
  /** The number of connected consumers, on the subscription that has the most of them. */
  readonly consumers: number;
  /** The lowest segment limit and the lowest bucket limit across all clusters. */
  readonly caps: Caps;
  readonly nowMs: number;
  /** The times at which this cluster last decided to split, to merge, and to change buckets. */
  readonly lastSplitAtMs?: number | undefined;
  readonly lastMergeAtMs?: number | undefined;
  readonly lastRebucketAtMs?: number | undefined;
  /** The still valid cold marks of the previous auto-scaling run. In the merge cooldown, a policy may keep them but add none. */
  readonly standingMarks?: ColdMarks | undefined;
}

/** The decision of a policy: at most one split or bucket change, and all boundaries that it no longer needs. */
export interface PolicyDecision {
  readonly action?:
    | { readonly type: 'split'; readonly segmentId: number; readonly reason: string }
    | {
        readonly type: 'rebucket';
        readonly segmentIds: readonly number[];
        readonly buckets: number;
        readonly reason: string;
      }
    | undefined;
  /** All boundaries that this cluster does not need now. Replaces the cold marks from the policy's previous run. */
  readonly coldMarks: ColdMarks;
}

/** An auto-scaling policy for the layout on this cluster. It must be deterministic. */
export interface LocalPolicy {
  decide(view: PolicyView): PolicyDecision;
}
