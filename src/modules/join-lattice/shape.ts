/**
 * A shape is the set of segment and bucket boundaries of a layout, without ids, epochs and parents. Joining two shapes keeps
 * every boundary of both. So all clusters reach the same shape, in whatever order their messages arrive.
 */
import { IsthmusError, isRecord, refuseArgument, show } from '../errors.js';
import type { Cell, Layout } from '../layout/index.js';
import { isEqualWidth, requireShape } from '../layout/index.js';
import {
  equalBoundaries,
  equalRanges,
  isBoundaryList,
  isRange,
  parseBoundaries,
  parseRange,
  RING_END,
  unionBoundaries,
} from '../ring/index.js';

/** The boundaries of a layout. `cells` lists its segments in hash order; together they cover every hash exactly once. */
export interface Shape {
  readonly cells: readonly Cell[];
}

/**
 * The shape of the active segments. Throws `invalidOperation` if several legacy segments are active.
 *
 * @example
 * ```ts
 * const json = JSON.stringify(shapeOf(layout)); // for the other clusters
 * ```
 */
export function shapeOf(layout: Layout): Shape {
  if (!areCells(layout?.active)) refuseArgument('the layout', layout, 'an object with a list of `active` segments');
  requireShape(layout);
  return { cells: layout.active.map(({ range, entryBucketSplits }) => ({ range, entryBucketSplits })) };
}

/**
 * Formats a shape as `start hash/bucket count` per segment, e.g. `0/4 8000/2`. For unequal buckets, lists their boundaries.
 *
 * @example
 * ```ts
 * console.log(`east has the segments ${formatShape(eastShape)}`);
 * ```
 */
export function formatShape(shape: Shape): string {
  if (!areCells(shape?.cells)) parseShape(shape);
  const cells = shape.cells.map(({ range, entryBucketSplits: list }) => {
    const buckets = isEqualWidth(list) ? list.length + 1 : `(${list.map((hash) => hash.toString(16)).join(' ')})`;
    return `${range.start.toString(16)}/${buckets}`;
  });
  return cells.join(' ');
}

export { formatShape as shapeText };

/** The segment boundaries: the first hash of each segment except the first one. */
export function boundariesOf(shape: Shape): number[] {
  return shape.cells.slice(1).map((cell) => cell.range.start);
}

/**
 * Validates a shape from external input, and returns a copy without unknown fields. Throws `invalidShape`, naming the invalid
 * field.
 *
 * @example
 * ```ts
 * const westShape = parseShape(JSON.parse(json));
 * ```
 */
export function parseShape(value: unknown): Shape;
/** Validates a shape from external input. `place` is a prefix for the error message. */
export function parseShape(value: unknown, place?: string): Shape;
export function parseShape(value: unknown, placeOrIndex?: string | number): Shape {
  // As a callback of `map`, the function gets an index.
  const place = typeof placeOrIndex === 'string' ? placeOrIndex : '';
  const given = isRecord(value) ? value.cells : undefined;
  if (!Array.isArray(given)) {
    throw new IsthmusError('invalidShape', `${place}shape is ${show(value)}: must have an array of cells`);
  }
  let next = 0;
  const cells = Array.from(given as unknown[], (cell, i): Cell => {
    const where = `${place}cells[${i}]`;
    const members = isRecord(cell) ? cell : {};
    const range = parseRange(members.range, `${where}.range`);
    if (range.start !== next) {
      const rule = 'cells must cover all hashes without gap or overlap';
      throw new IsthmusError('invalidShape', `${where}.range.start is ${range.start}, not ${next}: ${rule}`);
    }
    next = range.end + 1;
    return { range, entryBucketSplits: parseBoundaries(members.entryBucketSplits, `${where}.entryBucketSplits`) };
  });
  if (next === RING_END + 1) return { cells };
  throw new IsthmusError(
    'invalidShape',
    `${place}cells end before ${next}, not before 65536: they must cover all hashes`,
  );
}

/** Throws like `parseShape`, but copies nothing. Segments often share one list of bucket boundaries, which is checked once. */
export function checkShape(shape: Shape, place = ''): void {
  if (!isShape(shape)) parseShape(shape, place);
}

/** A quick check of the structure alone, which reads no bucket boundary. */
function areCells(cells: readonly Cell[]): boolean {
  if (!Array.isArray(cells)) return false;
  return cells.every((cell) => typeof cell?.range?.start === 'number' && Array.isArray(cell.entryBucketSplits));
}

function isShape(shape: Shape): boolean {
  if (!Array.isArray(shape?.cells)) return false;
  let next = 0;
  let checked: readonly number[] = [];
  for (const cell of shape.cells as readonly Cell[]) {
    if (!isRange(cell?.range) || cell.range.start !== next) return false;
    if (cell.entryBucketSplits !== checked && !isBoundaryList(cell.entryBucketSplits)) return false;
    checked = cell.entryBucketSplits;
    next = cell.range.end + 1;
  }
  return next === RING_END + 1;
}

/**
 * Returns the union of the boundaries of two or more shapes. If the union equals one of the arguments, returns that same object.
 * Throws `invalidShape` unless each shape covers the hashes 0..0xFFFF exactly once.
 *
 * @example
 * ```ts
 * const target = joinShapes(eastShape, westShape); // both clusters compute the same
 * ```
 */
export function joinShapes(a: Shape, b: Shape, ...more: readonly Shape[]): Shape {
  for (const shape of [a, b, ...more]) checkShape(shape);
  return more.reduce(joinTwo, joinTwo(a, b));
}

function joinTwo(a: Shape, b: Shape): Shape {
  const cells: Cell[] = [];
  const unite = rememberingUnion();
  let isA = true;
  let isB = true;
  let start = 0;
  for (let i = 0, j = 0; start <= RING_END;) {
    const x = a.cells[i] as Cell;
    const y = b.cells[j] as Cell;
    const range = { start, end: Math.min(x.range.end, y.range.end) };
    const entryBucketSplits = unite(x.entryBucketSplits, y.entryBucketSplits);
    const isX = equalRanges(range, x.range) && entryBucketSplits.length === x.entryBucketSplits.length;
    const isY = equalRanges(range, y.range) && entryBucketSplits.length === y.entryBucketSplits.length;
    isA &&= isX;
    isB &&= isY;
    cells.push(isX ? x : isY ? y : { range, entryBucketSplits });
    if (x.range.end === range.end) i++;
    if (y.range.end === range.end) j++;
    start = range.end + 1;
  }
  return isA ? a : isB ? b : { cells };
}

function rememberingUnion(): (a: readonly number[], b: readonly number[]) => readonly number[] {
  let lastA: readonly number[] | undefined;
  let lastB: readonly number[] | undefined;
  let union: readonly number[] = [];
  return (a, b) => {
    if (a !== lastA || b !== lastB) union = unionBoundaries(a, b);
    lastA = a;
    lastB = b;
    return union;
  };
}

/**
 * True if both shapes have the same segment and bucket boundaries.
 *
 * @example
 * ```ts
 * const hasConverged = equalShapes(eastShape, westShape);
 * ```
 */
export function equalShapes(a: Shape, b: Shape): boolean {
  if (a === b && Array.isArray(a?.cells)) return true;
  if (!areCells(a?.cells)) parseShape(a);
  if (!areCells(b?.cells)) parseShape(b);
  return a.cells.length === b.cells.length && a.cells.every((cell, i) => equalCells(cell, b.cells[i]));
}

export function equalCells(a: Cell, b: Cell | undefined): boolean {
  if (b === undefined) return false;
  return equalRanges(a.range, b.range) && equalBoundaries(a.entryBucketSplits, b.entryBucketSplits);
}

/**
 * The order of the join lattice: true if `a` has every segment boundary and every bucket boundary of `b`.
 *
 * @example
 * ```ts
 * if (!isAtLeastAsFine(eastShape, westShape)) console.log('east lacks a boundary of west');
 * ```
 */
export function isAtLeastAsFine(a: Shape, b: Shape): boolean {
  return equalShapes(joinShapes(a, b), a);
}
