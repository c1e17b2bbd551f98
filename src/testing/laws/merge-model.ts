/** The terms of the merge rule, written for clarity and not for speed. The laws judge with them. */
import { boundariesOf, type Shape } from '../../modules/join-lattice/internal.js';
import { type ColdMarks, type NextShapeInput, siblingBoundaries } from '../../modules/merge-rule/index.js';
import {
  contains,
  coverTogether,
  cutRange,
  equalWidthSplits,
  FULL_RANGE,
  type HashRange,
  overlaps,
} from '../../modules/ring/index.js';
import { sortedSet } from './law.js';

/** The boundaries of a cluster, and those of them that it no longer needs. */
interface Marked {
  readonly shape: Shape;
  readonly coldMarks?: ColdMarks | undefined;
}

type Limits = Pick<NextShapeInput, 'local' | 'foldLimit'> & { readonly bucketLimit: number };

export function clustersOf({ local, localMarks, peers }: NextShapeInput): readonly Marked[] {
  return [{ shape: local, coldMarks: localMarks }, ...peers];
}

export function baseOf(input: NextShapeInput): number[] {
  return sortedSet([input, ...input.peers].flatMap((cluster) => cluster.base ?? []));
}

export function needed({ shape, coldMarks }: Marked): number[] {
  return without(boundariesOf(shape), coldMarks?.segments ?? []);
}

/** A cluster needs a bucket boundary in a range unless its marks cover all hashes at which it has that boundary there. */
export function neededBuckets({ shape, coldMarks }: Marked, range: HashRange): number[] {
  return shape.cells
    .filter((cell) => overlaps(cell.range, range))
    .flatMap((cell) => {
      const shared = { start: Math.max(cell.range.start, range.start), end: Math.min(cell.range.end, range.end) };
      const coldAt = (boundary: number) =>
        (coldMarks?.buckets ?? []).filter((mark) => mark.boundaries.includes(boundary)).map((mark) => mark.range);
      return cell.entryBucketSplits.filter((boundary) => !coverTogether(coldAt(boundary), shared));
    });
}

/** The local segment boundaries, and those that a peer needs. */
export function joined({ local, peers }: Pick<NextShapeInput, 'local'> & { peers: readonly Marked[] }): number[] {
  return sortedSet([...boundariesOf(local), ...peers.flatMap(needed)]);
}

/** The next shape if only some peers are adopted. The others still keep what they need of the local boundaries. */
export function shapeWith(input: NextShapeInput, adopted: readonly Marked[]): Shape {
  const all = clustersOf(input);
  const boundaries = joined({ ...input, peers: adopted });
  const cells = cutRange(FULL_RANGE, boundaries).map((range) => {
    const offered = [{ shape: input.local }, ...adopted].flatMap((cluster) => neededBuckets(cluster, range));
    const wanted = all.flatMap((cluster) => neededBuckets(cluster, range));
    return { range, entryBucketSplits: sortedSet(offered.filter((boundary) => wanted.includes(boundary))) };
  });
  const removed = without(siblingBoundaries({ cells }, baseOf(input)), all.flatMap(needed));
  const merged = cutRange(FULL_RANGE, without(boundaries, removed)).map((range) => {
    const parents = cells.filter((cell) => overlaps(cell.range, range));
    return { range, entryBucketSplits: sortedSet(parents.flatMap((cell) => cell.entryBucketSplits)) };
  });
  return { cells: merged };
}

/** An excess that the reference has too does not count. */
export function exceedsLimits({ cells }: Shape, { foldLimit, bucketLimit }: Limits, reference: Shape): boolean {
  if (cells.length > Math.max(foldLimit, reference.cells.length)) return true;
  return cells.some(({ range, entryBucketSplits }) => {
    const before = reference.cells.find((cell) => contains(cell.range, range.start))?.entryBucketSplits.length ?? 0;
    return entryBucketSplits.length > Math.max(bucketLimit - 1, before);
  });
}

/** True if the boundaries that a peer needs are too many by themselves. Such a peer need not be tried. */
export function isTooLargeAlone(peer: Marked, { local, foldLimit, bucketLimit }: Limits): boolean {
  const most = Math.max(bucketLimit - 1, ...local.cells.map((cell) => cell.entryBucketSplits.length));
  const hasManyBuckets = peer.shape.cells.some(({ range }) => neededBuckets(peer, range).length > most);
  return hasManyBuckets || needed(peer).length + 1 > Math.max(foldLimit, local.cells.length);
}

/** Gives each segment the fewest equal buckets that have all its boundaries, unless those exceed the limit. */
export function roundedUp({ cells }: Shape, limit: number): Shape {
  const rounded = (splits: readonly number[]) => {
    for (let count = 1; count <= limit; count++) {
      const equal = equalWidthSplits(count);
      if (without(splits, equal).length === 0) return equal;
    }
    return splits;
  };
  return { cells: cells.map((cell) => ({ ...cell, entryBucketSplits: rounded(cell.entryBucketSplits) })) };
}

export function without(boundaries: readonly number[], others: readonly number[]): number[] {
  return boundaries.filter((boundary) => !others.includes(boundary));
}
