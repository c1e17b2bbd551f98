/** Simulates a faulty peer controller that advertises far more segments, buckets or boundaries than any cluster allows. */
import type { PeerState } from '../../../../src/modules/merge-rule/internal.js';
import { equalWidthSplits, RING_END } from '../../../../src/modules/ring/index.js';

/** A number of segments or buckets that exceeds the combined limits of six clusters, the largest simulated setup. */
const MANY = 500;

/** Returns a controller state that exceeds a size limit. `pick` selects the limit: segments, buckets or initial boundaries. */
export function excessiveState(state: PeerState, pick: number): PeerState {
  const many = equalWidthSplits(MANY);
  if (pick % 3 === 0) return { ...state, base: many };
  const segments = pick % 3 === 1 ? many : [];
  const cells = [0, ...segments].map((start, i) => {
    const range = { start, end: (segments[i] ?? RING_END + 1) - 1 };
    return { range, entryBucketSplits: segments.length === 0 ? many : [] };
  });
  return { ...state, shape: { cells } };
}
