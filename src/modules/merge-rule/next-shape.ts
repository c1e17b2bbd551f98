/**
 * Computes the next layout of a cluster: adds the boundaries that peers need, and removes those that no cluster needs. A peer
 * needs each of its boundaries that has no cold mark. The running time per peer is linear in the number of segments.
 */

import { checkList, checkObject, IsthmusError, show } from '../errors.js';
import { boundariesOf, checkShape, equalShapes, type Shape } from '../join-lattice/internal.js';
import { type Cell, equalWidthCount, isEqualWidth } from '../layout/index.js';
import {
  cutRange,
  equalRanges,
  equalWidthSplits,
  FULL_RANGE,
  type HashRange,
  intersection,
  overlaps,
  parseBoundaries,
  unionBoundaries,
} from '../ring/index.js';
import { both, checkMarks, MarkSweep, without } from './marks.js';
import { type BucketMarks, type ColdMarks, NO_MARKS } from './peer-state.js';
import { siblingBoundaries } from './split-tree.js';

/** The most buckets that a Pulsar broker accepts in one segment. */
export const DEFAULT_BUCKET_LIMIT = 1024;

/** The fields of a peer's last report that the merge rule needs. A `PeerState` has all of them. */
export interface PeerShape {
  readonly cluster: string;
  /** The peer's segment and bucket boundaries. */
  readonly shape: Shape;
  /** The initial segment boundaries of the topic, if the peer knows them. */
  readonly base?: readonly number[];
  /** The boundaries that the peer no longer needs. Without them, it needs all. */
  readonly coldMarks?: ColdMarks;
  /** True if the peer can only make buckets of equal width. */
  readonly equalWidth?: boolean;
}

/** What the merge rule knows: the boundaries and cold marks of this cluster and of its peers, and the limits. */
export interface NextShapeInput {
  /** The segment and bucket boundaries of this cluster. */
  readonly local: Shape;
  /** The boundaries that this cluster no longer needs. Only these can be removed. */
  readonly localMarks: ColdMarks;
  /** The segment boundaries with which the topic was created, if known. They are never removed. */
  readonly base?: readonly number[] | undefined;
  /** The layout and cold marks that each peer last reported. Peers that have not reported yet are omitted. */
  readonly peers: readonly PeerShape[];
  /** Peer clusters that have not reported their layouts yet. No boundary is removed until this list is empty. */
  readonly unheard: readonly string[];
  /** A peer's boundaries are adopted only if the resulting layout has at most this many segments. */
  readonly foldLimit: number;
  /** A peer's boundaries are adopted only if no segment gets more than this many buckets as a result; default 1,024. */
  readonly bucketLimit?: number | undefined;
  /** True if this cluster can only make buckets of equal width. */
  readonly equalWidth?: boolean | undefined;
}

/** Boundaries of segments and buckets to add to a layout. */
export interface ShapeDifference {
  readonly segments: readonly number[];
  readonly buckets: readonly BucketMarks[];
}

/** The result of the merge rule. */
export interface NextShape {
  /** The next segment and bucket boundaries of this cluster; the same object as `local` if they do not change. */
  readonly shape: Shape;
  /** The initial segment boundaries of the topic, combined from this cluster and its peers. */
  readonly base: readonly number[];
  /** The segment boundaries that the next layout removes by merging. */
  readonly removed: readonly number[];
  /** Peers whose boundaries would exceed the segment or bucket limit, and were not added. These peers can still veto merges. */
  readonly leftOut: readonly string[];
}

/**
 * Computes the next layout of a cluster. The result does not depend on the order of the peers. Throws `invalidShape` for a shape,
 * a base or a mark outside the hashes 0..0xFFFF or out of order, and `invalidArgument` for a limit that is no number of 0 or more.
 *
 * Each cluster must filter its marks through `siblingBoundaries`, with its current shape and the `base` of its last
 * result. Any other mark hides a boundary from the peers although it cannot be removed, so the shapes stay different.
 *
 * @example
 * ```ts
 * const unneeded = [0x8000];
 * const cold = { segments: siblingBoundaries(shape).filter((boundary) => unneeded.includes(boundary)), buckets: [] };
 * const peers = [{ cluster: 'west', shape, coldMarks: cold }];
 * const { removed } = nextShape({ local: shape, localMarks: cold, peers, unheard: [], foldLimit: 64 });
 * ```
 */
export function nextShape(input: NextShapeInput): NextShape {
  checkInput(input);
  const peers = checkedPeers(input.peers).sort((a, b) => (a.cluster < b.cluster ? -1 : 1));
  const base = peers.reduce<readonly number[]>(
    (joined, peer) => unionBoundaries(joined, peer.base ?? []),
    input.base ?? [],
  );
  // First exclude each peer whose own layout exceeds the size limits. Combining such layouts could exhaust memory.
  const possible = peers.filter((peer) => !isBeyondLimits(peer, input));
  let taken: readonly PeerShape[] = possible;
  let shape = fold(input, peers, taken, base);
  if (!fits(shape, input)) {
    taken = [];
    const alone = fold(input, peers, taken, base);
    shape = alone;
    for (const peer of possible) {
      const candidate = fold(input, peers, [...taken, peer], base);
      if (!fits(candidate, input, alone)) continue;
      taken = [...taken, peer];
      shape = candidate;
    }
  }
  const leftOut = peers.filter((peer) => !taken.includes(peer)).map(({ cluster }) => cluster);
  if (equalShapes(shape, input.local)) shape = input.local;
  const removed = without(boundariesOf(input.local), boundariesOf(shape));
  return { shape, base, removed, leftOut };
}

function checkInput(input: NextShapeInput): void {
  checkObject('the input', input);
  const { local, localMarks, base, unheard, foldLimit, bucketLimit = DEFAULT_BUCKET_LIMIT } = input;
  checkList('unheard', unheard);
  checkLimit('foldLimit', foldLimit);
  checkLimit('bucketLimit', bucketLimit);
  checkCluster('this cluster: ', local, base, localMarks);
}

/** Reads the peers only once. An iterator would be empty the second time, and no peer could prevent a merge. */
function checkedPeers(given: readonly PeerShape[]): PeerShape[] {
  if (typeof given?.[Symbol.iterator] !== 'function') checkList('peers', given);
  const peers = [...given];
  for (const peer of peers) {
    checkObject('a peer', peer);
    checkCluster(`peer ${peer.cluster}: `, peer.shape, peer.base, peer.coldMarks ?? NO_MARKS);
  }
  return peers;
}

function checkLimit(name: string, limit: number): void {
  if (limit === null || !(limit >= 0))
    throw new IsthmusError('invalidArgument', `${name} is ${show(limit)}: must be a number of 0 or more`);
}

function checkCluster(place: string, shape: Shape, base: readonly number[] | undefined, marks: ColdMarks): void {
  checkShape(shape, place);
  parseBoundaries(base ?? [], `${place}base`);
  checkMarks(marks, place);
}

/** True if the boundaries that this peer needs would, on their own, grow the local layout past its segment or bucket limit. */
function isBeyondLimits(
  peer: PeerShape,
  { local, foldLimit, bucketLimit = DEFAULT_BUCKET_LIMIT }: NextShapeInput,
): boolean {
  if (demandedBoundaries(peer).length >= Math.max(foldLimit, local.cells.length)) return true;
  const longest = local.cells.reduce((most, { entryBucketSplits }) => Math.max(most, entryBucketSplits.length), 0);
  const sweep = new DemandSweep(peer);
  return peer.shape.cells.some(({ range }) => {
    const { length } = sweep.demandedOn(range);
    return length >= bucketLimit && length > longest;
  });
}

/** Computes a candidate for the next shape: adds the boundaries that the peers in `taken` need, and removes unneeded ones. */
function fold(
  input: NextShapeInput,
  peers: readonly PeerShape[],
  taken: readonly PeerShape[],
  base: readonly number[],
): Shape {
  const { local, unheard } = input;
  const localMarks = unheard.length === 0 ? input.localMarks : NO_MARKS;
  const boundaries = taken.reduce(
    (joined, peer) => unionBoundaries(joined, demandedBoundaries(peer)),
    boundariesOf(local) as readonly number[],
  );
  // If a peer's layout is too large to adopt, its new boundaries are ignored, but existing boundaries that it needs are kept.
  const cells = joinBuckets(local, localMarks, boundaries, peers, taken);
  // A segment boundary is removed if it has a local cold mark, no peer needs it, and it separates siblings.
  const cold = unneededBy(peers, both(localMarks.segments, boundaries));
  const merged = cold.length === 0 ? cells : mergeAt(cells, both(cold, siblingBoundaries({ cells }, base)));
  const equalWidth = input.equalWidth === true || peers.some((peer) => peer.equalWidth === true);
  return { cells: equalWidth ? roundUp(merged, input.bucketLimit ?? DEFAULT_BUCKET_LIMIT) : merged };
}

/** The segment boundaries that a peer has and does not mark as no longer needed. */
export function demandedBoundaries({ shape, coldMarks }: PeerShape): readonly number[] {
  return without(boundariesOf(shape), coldMarks?.segments ?? []);
}

/** Returns the segments between `boundaries`, each with the bucket boundaries that this cluster or a peer still needs. */
function joinBuckets(
  local: Shape,
  localMarks: ColdMarks,
  boundaries: readonly number[],
  peers: readonly PeerShape[],
  taken: readonly PeerShape[],
): Cell[] {
  const ownCold = new MarkSweep(localMarks.buckets);
  const demands = peers.map((peer) => ({ sweep: new DemandSweep(peer), isTaken: taken.includes(peer) }));
  let i = 0;
  return cutRange(FULL_RANGE, boundaries).map((range) => {
    while ((local.cells[i] as Cell).range.end < range.start) i++;
    const own = local.cells[i] as Cell;
    let added: readonly number[] = [];
    let cold = both(ownCold.coldOver(range), own.entryBucketSplits);
    for (const { sweep, isTaken } of demands) {
      if (!isTaken && cold.length === 0) continue;
      const demanded = sweep.demandedOn(range);
      cold = without(cold, demanded);
      if (isTaken) added = unionBoundaries(added, demanded);
    }
    const entryBucketSplits = unionBoundaries(without(own.entryBucketSplits, cold), added);
    const isOwn = equalRanges(own.range, range) && entryBucketSplits === own.entryBucketSplits;
    return isOwn ? own : { range, entryBucketSplits };
  });
}

/** Looks up the bucket boundaries that a peer needs, by hash range. Query the ranges in ascending order. */
class DemandSweep {
  private at = 0;
  private readonly cold: MarkSweep | undefined;

  constructor(private readonly peer: PeerShape) {
    const marks = peer.coldMarks?.buckets ?? [];
    this.cold = marks.length === 0 ? undefined : new MarkSweep(marks);
  }

  /** The bucket boundaries that the peer needs anywhere in the hash range `range`. */
  demandedOn(range: HashRange): readonly number[] {
    const { cells } = this.peer.shape;
    while ((cells[this.at] as Cell).range.end < range.start) this.at++;
    let demanded: readonly number[] = [];
    for (let i = this.at; i < cells.length && (cells[i] as Cell).range.start <= range.end; i++) {
      const { range: own, entryBucketSplits } = cells[i] as Cell;
      const shared = intersection(own, range);
      const here = this.cold === undefined ? entryBucketSplits : without(entryBucketSplits, this.cold.coldOver(shared));
      demanded = unionBoundaries(demanded, here);
    }
    return demanded;
  }
}

/** Returns those of the given segment boundaries that no peer needs. */
function unneededBy(peers: readonly PeerShape[], boundaries: readonly number[]): readonly number[] {
  return peers.reduce((left, peer) => (left.length === 0 ? left : without(left, demandedBoundaries(peer))), boundaries);
}

/** Merges the segments on both sides of each removed boundary. A merged segment has the bucket boundaries of both. */
export function mergeAt(cells: readonly Cell[], removed: readonly number[]): Cell[] {
  const gone = new Set(removed);
  const merged: Cell[] = [];
  for (const cell of cells) {
    const left = gone.has(cell.range.start) ? merged.pop() : undefined;
    merged.push(
      left === undefined
        ? cell
        : {
            range: { start: left.range.start, end: cell.range.end },
            entryBucketSplits: unionBoundaries(left.entryBucketSplits, cell.entryBucketSplits),
          },
    );
  }
  return merged;
}

/**
 * Increases each segment's bucket count until equal-width buckets include all existing bucket boundaries. For example, boundaries
 * at 1/3 and 1/4 need 12 buckets. Skips a segment that would exceed the bucket limit.
 */
function roundUp(cells: readonly Cell[], limit: number): Cell[] {
  const rounded = new Map<readonly number[], readonly number[]>();
  return cells.map((cell) => {
    const splits = cell.entryBucketSplits;
    if (splits.length === 0) return cell;
    let list = rounded.get(splits);
    if (list === undefined) {
      const count = isEqualWidth(splits) ? undefined : equalWidthCount(splits, limit);
      list = count === undefined ? splits : equalWidthSplits(count);
      rounded.set(splits, list);
    }
    return list === splits ? cell : { range: cell.range, entryBucketSplits: list };
  });
}

/** Checks a shape against the segment and bucket limits. An excess is allowed if peers' boundaries did not increase it. */
function fits(shape: Shape, { local, foldLimit, bucketLimit = DEFAULT_BUCKET_LIMIT }: NextShapeInput, alone = local) {
  if (shape.cells.length > foldLimit && shape.cells.length > alone.cells.length) return false;
  let i = 0;
  return shape.cells.every(({ range, entryBucketSplits }) => {
    while ((alone.cells[i] as Cell).range.end < range.start) i++;
    return (
      entryBucketSplits.length < bucketLimit ||
      entryBucketSplits.length <= (alone.cells[i] as Cell).entryBucketSplits.length
    );
  });
}

/** Adds boundaries to a layout. New segments inherit the bucket boundaries of the segment that they replace. */
export function withAdded(shape: Shape, { segments, buckets }: ShapeDifference): Shape {
  let i = 0;
  const cells = cutRange(FULL_RANGE, unionBoundaries(boundariesOf(shape), segments)).map((range) => {
    while ((shape.cells[i] as Cell).range.end < range.start) i++;
    const entryBucketSplits = buckets
      .filter((added) => overlaps(added.range, range))
      .reduce((list, added) => unionBoundaries(list, added.boundaries), (shape.cells[i] as Cell).entryBucketSplits);
    return { range, entryBucketSplits };
  });
  return equalShapes({ cells }, shape) ? shape : { cells };
}
