/**
 * Finds sibling segments by arranging a shape's boundaries in a binary tree of splits. The actual split
 * history is ignored, so clusters with the same boundaries agree on which segments are siblings.
 */

import { boundariesOf, checkShape, type Shape } from '../join-lattice/internal.js';
import { type HashRange, midpoint, parseBoundaries, RING_END } from '../ring/index.js';

/** A node of the split tree: a hash range, and the boundary that divides it into two subranges. */
export interface SplitNode {
  readonly range: HashRange;
  readonly root: number;
  /** True if this node divides its hash range at the midpoint. */
  readonly atMidpoint: boolean;
  /** `boundaries.slice(first, end)` gives the segment boundaries inside this tree node's hash range. */
  readonly first: number;
  readonly end: number;
  /** The index of the parent node, or -1 for a root. */
  readonly parent: number;
}

/**
 * Builds a binary tree of splits that could have produced the segment `boundaries`, and returns its nodes in pre-order. Each
 * initial segment of the topic (delimited by `base`) is a root. A node splits at its midpoint if a boundary lies there, otherwise
 * at the first boundary with the most trailing zero bits. `boundaries` and `base` must be strictly ascending.
 */
export function splitTree(boundaries: readonly number[], base: readonly number[] = []): SplitNode[] {
  const rootOf = rootFinder(boundaries);
  const nodes: SplitNode[] = [];
  const pending = topCells(boundaries, base);
  for (let cell = pending.pop(); cell !== undefined; cell = pending.pop()) {
    const { range, first, end, parent } = cell;
    if (first === end) continue;
    const at = rootOf(range, first, end);
    const root = boundaries[at] as number;
    const index = nodes.push({ range, root, atMidpoint: root === midpoint(range), first, end, parent }) - 1;
    pending.push(
      { range: { start: root, end: range.end }, first: at + 1, end, parent: index },
      { range: { start: range.start, end: root - 1 }, first, end: at, parent: index },
    );
  }
  return nodes;
}

/**
 * Returns the segment boundaries that may get cold marks, in ascending order. These are the boundaries between siblings, except
 * the topic's initial boundaries (`base`). Call it again after each change of the shape. Throws `invalidShape`.
 *
 * @example
 * ```ts
 * const marks: ColdMarks = { segments: siblingBoundaries(shape), buckets: [] }; // offers every possible merge
 * ```
 */
export function siblingBoundaries(shape: Shape, base?: readonly number[]): number[] {
  checkShape(shape);
  return splitTree(boundariesOf(shape), parseBoundaries(base ?? [], 'base'))
    .filter((node) => node.end - node.first === 1)
    .map((node) => node.root);
}

type PendingCell = Pick<SplitNode, 'range' | 'first' | 'end' | 'parent'>;

function topCells(boundaries: readonly number[], base: readonly number[]): PendingCell[] {
  const grid = new Set(base);
  const cells: PendingCell[] = [];
  let start = 0;
  let first = 0;
  boundaries.forEach((boundary, i) => {
    if (!grid.has(boundary)) return;
    cells.push({ range: { start, end: boundary - 1 }, first, end: i, parent: -1 });
    start = boundary;
    first = i + 1;
  });
  cells.push({ range: { start, end: RING_END }, first, end: boundaries.length, parent: -1 });
  return cells.reverse();
}

/**
 * Returns a function that picks the segment boundary at which to split a hash range: the midpoint if it is a boundary, otherwise
 * the boundary with the most trailing zero bits.
 */
function rootFinder(boundaries: readonly number[]) {
  const levels: number[][] = Array.from({ length: 16 }, () => []);
  boundaries.forEach((boundary, i) => {
    levels[trailingZeros(boundary)]?.push(i);
  });
  return (range: HashRange, first: number, end: number): number => {
    const middle = midpoint(range);
    const level = levels[trailingZeros(middle)] ?? [];
    const candidate = level[lowerBound(level.length, (i) => (boundaries[level[i] as number] as number) < middle)];
    if (candidate !== undefined && boundaries[candidate] === middle) return candidate;
    for (let zeros = 15; zeros >= 0; zeros--) {
      const indexes = levels[zeros] as number[];
      const lowest = indexes[lowerBound(indexes.length, (i) => (indexes[i] as number) < first)];
      if (lowest !== undefined && lowest < end) return lowest;
    }
    return first;
  };
}

function trailingZeros(boundary: number): number {
  return 31 - Math.clz32(boundary & -boundary);
}

/** Binary search: returns the first index for which the predicate is false, or `length` if there is none. */
function lowerBound(length: number, isBelow: (index: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBelow(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
