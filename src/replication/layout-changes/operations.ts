/**
 * Plans the splits, merges and bucket changes that lead to a target layout. This is for clusters that cannot apply a whole layout
 * at once, such as unmodified Pulsar. An interrupted plan can be resumed: planning again yields exactly the remaining steps.
 */
import { checkInteger } from '../../modules/errors.js';
import { boundariesOf, parseShape, type Shape } from '../../modules/join-lattice/internal.js';
import type { Layout } from '../../modules/layout/index.js';
import { type Cell, equalWidthCount, isEqualWidth, requireShape } from '../../modules/layout/index.js';
import { type SplitNode, splitTree } from '../../modules/merge-rule/internal.js';
import { equalBoundaries, equalWidthSplits, type HashRange, RING_END } from '../../modules/ring/index.js';
import { type Operation, PlannedHost, plannedSplits } from './planned-host.js';

export interface PlanOptions {
  /** The most buckets per segment that the cluster accepts, 1..65536. */
  readonly maxBuckets: number;
  /** The boundaries with which the topic was created, collected from all clusters. Default: those recorded in the layout. */
  readonly base?: readonly number[];
}

/** Boundaries or buckets of the target layout that the cluster cannot create. `range` identifies the affected segment. */
export type Unreachable =
  /** The segment should be split at these boundaries, but no sequence of splits at midpoints leads to them. */
  | { readonly type: 'boundaries'; readonly range: HashRange; readonly boundaries: readonly number[] }
  /** The cluster cannot create the requested buckets: their widths are unequal, or their number exceeds its limit. */
  | {
      readonly type: 'buckets';
      readonly range: HashRange;
      readonly entryBucketSplits: readonly number[];
      readonly reason: 'unequal' | 'tooMany';
    };

export interface OperationPlan {
  /** The layout operations in execution order. An operation may refer to the predicted id of a segment that the plan creates. */
  readonly operations: readonly Operation[];
  /** The boundaries and buckets of the target layout that the planned operations cannot create, in hash order. */
  readonly unreachable: readonly Unreachable[];
}

/**
 * Plans the operations that change `layout` as far towards `target` as the cluster can. Throws `invalidShape`, `invalidArgument`
 * for a wrong `maxBuckets`, and `invalidOperation` if several legacy segments are active.
 */
export function planOperations(layout: Layout, target: Shape, { maxBuckets, base }: PlanOptions): OperationPlan {
  parseShape(target);
  requireShape(layout);
  checkInteger('maxBuckets', maxBuckets, 1, RING_END + 1);
  const wanted = boundariesOf(target);
  const host = new PlannedHost(layout);
  host.mergeExcept(new Set(wanted));
  reachByMidpoints(host, wanted, base ?? layout.base);
  const unreachable = adjustBuckets(host, target, maxBuckets);
  return { operations: host.operations, unreachable };
}

/**
 * Plans the splits and merges that create the `wanted` segment boundaries, on a cluster that can only split a segment in half. If
 * halving the current segments cannot create a boundary, adjacent segments are merged first, to get a different midpoint. The
 * planning loop terminates because each round adds a wanted boundary and loses none.
 */
function reachByMidpoints(host: PlannedHost, wanted: readonly number[], base: readonly number[] | undefined): void {
  const isWanted = new Set(wanted);
  const tree = splitTree(wanted, base);
  let awaited: ReadonlySet<number>;
  do {
    const standing = host.boundaries();
    const cuts = host.midpointCuts(isWanted);
    const stuck = new Set(wanted.filter((boundary) => !standing.has(boundary) && !cuts.has(boundary)));
    for (const { first, end } of repairIntervals(tree, wanted, standing, stuck)) {
      for (const boundary of wanted.slice(first, end)) standing.delete(boundary);
    }
    host.mergeExcept(standing);
    awaited = endsOfRepairs(tree, stuck);
  } while (host.splitAtMidpoints(isWanted, awaited));
}

/**
 * Chooses hash ranges to merge and then split again, for target boundaries that halving the current segments cannot create. Picks
 * the smallest suitable range per boundary: halving that range repeatedly must create the missing boundary and restore the wanted
 * boundaries that the merge removed. The returned ranges can be nested.
 */
function repairIntervals(
  tree: readonly SplitNode[],
  wanted: readonly number[],
  standing: ReadonlySet<number>,
  stuck: ReadonlySet<number>,
): SplitNode[] {
  if (stuck.size === 0) return [];
  const standingBefore = [0];
  wanted.forEach((boundary, i) => {
    standingBefore.push((standingBefore[i] as number) + (standing.has(boundary) ? 1 : 0));
  });
  const remade = remadeByMidpoints(tree, standing);
  const isEnd = (boundary: number) => boundary === 0 || boundary === RING_END + 1 || standing.has(boundary);
  const canCut = (i: number) => {
    const { range, first, end } = tree[i] as SplitNode;
    const inside = (standingBefore[end] as number) - (standingBefore[first] as number);
    return remade[i] === inside && isEnd(range.start) && isEnd(range.end + 1);
  };

  const chosen = new Set<number>();
  tree.forEach((node, own) => {
    const smallest = stuck.has(node.root) ? intervalsMaking(tree, own).find(canCut) : undefined;
    if (smallest !== undefined) chosen.add(smallest);
  });
  return [...chosen].map((i) => tree[i] as SplitNode);
}

function intervalsMaking(tree: readonly SplitNode[], own: number): number[] {
  const intervals: number[] = [];
  for (let i = own, node = tree[own]; node?.atMidpoint; i = node.parent, node = tree[i]) intervals.push(i);
  return intervals;
}

function endsOfRepairs(tree: readonly SplitNode[], stuck: ReadonlySet<number>): ReadonlySet<number> {
  const ends = new Set<number>();
  tree.forEach((node, own) => {
    if (!stuck.has(node.root)) return;
    for (const i of intervalsMaking(tree, own)) {
      const { range } = tree[i] as SplitNode;
      ends.add(range.start).add(range.end + 1);
    }
  });
  return ends;
}

function remadeByMidpoints(tree: readonly SplitNode[], standing: ReadonlySet<number>): readonly number[] {
  const remade = tree.map((node): number => (node.atMidpoint && standing.has(node.root) ? 1 : 0));
  for (let i = tree.length - 1; i >= 0; i--) {
    const { parent } = tree[i] as SplitNode;
    if (tree[parent]?.atMidpoint) remade[parent] = (remade[parent] as number) + (remade[i] as number);
  }
  return remade;
}

/** Plans the bucket changes that follow the splits and merges. Returns the target boundaries that the cluster cannot create. */
function adjustBuckets(host: PlannedHost, target: Shape, maxBuckets: number): Unreachable[] {
  const unreachable: Unreachable[] = [];
  let next = 0;
  host.segments.forEach((segment, index) => {
    const { range } = segment;
    const { entryBucketSplits } = target.cells[next] as Cell;
    const boundaries: number[] = [];
    for (next++; next < target.cells.length; next++) {
      const { start } = (target.cells[next] as Cell).range;
      if (start > range.end) break;
      boundaries.push(start);
    }
    const present = plannedSplits(segment);
    const obstacle = boundaries.length > 0 ? undefined : obstacleTo(entryBucketSplits, present, maxBuckets);
    if (boundaries.length > 0) unreachable.push({ type: 'boundaries', range, boundaries });
    if (obstacle !== undefined) unreachable.push({ type: 'buckets', range, entryBucketSplits, reason: obstacle });
    const isReached = boundaries.length === 0 && obstacle === undefined;
    const splits = isReached ? entryBucketSplits : ownSplits(segment.goal, present, maxBuckets);
    if (!equalBoundaries(splits, present)) host.rebucket(index, splits);
  });
  return unreachable;
}

/** The reason why the cluster cannot give a segment these buckets. Undefined if it can, or if the segment already has them. */
function obstacleTo(splits: readonly number[], present: readonly number[], maxBuckets: number) {
  if (equalBoundaries(splits, present)) return undefined;
  if (splits.length >= maxBuckets) return 'tooMany';
  return isEqualWidth(splits) ? undefined : 'unequal';
}

/**
 * Chooses a segment's buckets when the cluster cannot create the requested ones. In order of preference: the bucket boundaries of
 * the segment's parents, equal-width buckets that include those boundaries, or the segment's current buckets.
 */
function ownSplits(goal: readonly number[], present: readonly number[], maxBuckets: number) {
  if (obstacleTo(goal, present, maxBuckets) === undefined) return goal;
  const buckets = equalWidthCount(goal, maxBuckets);
  return buckets === undefined ? present : equalWidthSplits(buckets);
}
