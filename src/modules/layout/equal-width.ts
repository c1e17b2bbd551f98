/**
 * Helpers for clusters that support only equal-width buckets. Such a cluster uses the smallest bucket count that provides all
 * requested bucket boundaries. For example, 12 equal buckets include the boundaries of both 3 and 4 equal buckets.
 */
import { checkInteger } from '../errors.js';
import { RING_END } from '../ring/index.js';

export function isEqualWidth(splits: readonly number[]): boolean {
  return includesAll(splits.length + 1, splits);
}

/**
 * The smallest number of equal-width buckets, up to `limit`, whose boundaries contain all of `splits`. Undefined if
 * there is none. Throws `invalidArgument` for a limit outside 1..65536.
 */
export function equalWidthCount(splits: readonly number[], limit: number): number | undefined {
  checkInteger('bucket limit', limit, 1, RING_END + 1);
  for (let buckets = splits.length + 1; buckets <= limit; buckets++) {
    if (includesAll(buckets, splits)) return buckets;
  }
  return undefined;
}

function includesAll(buckets: number, splits: readonly number[]): boolean {
  return splits.every((split) => {
    const index = Math.ceil((split * buckets) / (RING_END + 1));
    return Math.floor((index * (RING_END + 1)) / buckets) === split;
  });
}
