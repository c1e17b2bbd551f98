/** How soon the segments that have got nothing of a read follow the others. */
import { TICK_MS } from '../running/forwarding-run.js';

/** The empty offers of a whole topic cost at most so many transactions and windows a second. */
const PER_SECOND = { transactions: 20, windows: 1_000 };

/**
 * A shard starts after its lowest window. If the process ends before an idle segment has followed, and the stored records then expire,
 * the shard stops as `trimmed` although nothing is lost. That time can be short, but not 0: segments have no common transaction, a lagging
 * window looks like a restored one, and an aborted loop has promised to start no more calls.
 */
export function idleAdvanceMs(shards: number, segments: number): number {
  const seconds = Math.max(segments / PER_SECOND.transactions, (shards * segments) / PER_SECOND.windows);
  return Math.max(TICK_MS, 1_000 * seconds);
}
