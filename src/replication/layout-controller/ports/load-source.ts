/** Provides the segment loads from which a policy decides to split or merge segments. */
import type { SegmentLoad } from '../../convergence/index.js';

/** Provides the segment loads from which a policy decides to split or merge segments. */
export interface LoadSource {
  /** Returns the load by segment id, and the highest consumer count of any subscription. */
  read(): Promise<{ readonly loads: ReadonlyMap<number, SegmentLoad>; readonly consumers: number }>;
}
