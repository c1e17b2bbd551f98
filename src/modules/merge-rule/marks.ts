/**
 * Operations on cold marks. A cold mark says that a cluster no longer needs a boundary between two segments or two buckets. The
 * mark of a segment boundary counts only while the boundary lies between siblings, two segments that result from the same split.
 * The mark of a bucket boundary counts only while the segment has the boundary.
 */
import { IsthmusError, show } from '../errors.js';
import type { Shape } from '../join-lattice/index.js';
import {
  covers,
  equalBoundaries,
  equalRanges,
  type HashRange,
  isBoundaryList,
  isRange,
  overlaps,
  parseBoundaries,
  unionBoundaries,
} from '../ring/index.js';
import { type BucketMarks, type ColdMarks, NO_MARKS } from './peer-state.js';
import { siblingBoundaries } from './split-tree.js';

/** Throws `invalidShape` unless all marks are hashes in ascending order. `place` is a prefix for the error message. */
export function checkMarks(marks: ColdMarks, place: string): void {
  parseBoundaries(marks?.segments, `${place}the cold marks of segments`);
  const refuse = (value: unknown): never => {
    const rule = 'ranges must ascend in 0..0xFFFF without overlap, and their boundaries must ascend in 1..0xFFFF';
    throw new IsthmusError('invalidShape', `${place}the cold marks of buckets have ${show(value)}: ${rule}`);
  };
  if (!Array.isArray(marks.buckets)) refuse(marks.buckets);
  let next = 0;
  for (const mark of marks.buckets) {
    if (!isRange(mark?.range) || mark.range.start < next || !isBoundaryList(mark.boundaries)) refuse(mark);
    next = mark.range.end + 1;
  }
}

/** The boundaries of sorted list `a` that are not in sorted list `b`. Returns `a` itself if nothing is removed. */
export function without(a: readonly number[], b: readonly number[]): readonly number[] {
  if (a.length === 0 || b.length === 0) return a;
  const kept: number[] = [];
  let j = 0;
  for (const boundary of a) {
    while (j < b.length && (b[j] as number) < boundary) j++;
    if (b[j] !== boundary) kept.push(boundary);
  }
  return kept.length === a.length ? a : kept;
}

/** The boundaries that are in both sorted lists. */
export function both(a: readonly number[], b: readonly number[]): readonly number[] {
  return a === b ? a : without(a, without(a, b));
}

/** Looks up the cold marks of bucket boundaries by hash range. Query ranges in ascending order: the marks are scanned once. */
export class MarkSweep {
  private at = 0;

  constructor(private readonly marks: readonly BucketMarks[]) {}

  /** Returns the bucket boundaries that are marked cold throughout a hash range. Successive calls must pass ascending ranges. */
  coldOver(range: HashRange): readonly number[] {
    const { marks } = this;
    while ((marks[this.at]?.range.end ?? Number.POSITIVE_INFINITY) < range.start) this.at++;
    let cold: readonly number[] | undefined;
    let next = range.start;
    for (let i = this.at; next <= range.end; i++) {
      const mark = marks[i];
      if (mark === undefined || mark.range.start > next) return [];
      cold = cold === undefined ? mark.boundaries : both(cold, mark.boundaries);
      next = mark.range.end + 1;
    }
    return cold ?? [];
  }
}

/** Keeps the cold marks that are valid in `shape`: those on boundaries between siblings, and on existing bucket boundaries. */
export function standingMarks(marks: ColdMarks, shape: Shape, base?: readonly number[]): ColdMarks {
  if (marks.segments.length === 0 && marks.buckets.length === 0) return NO_MARKS;
  const segments = marks.segments.length === 0 ? [] : both(marks.segments, siblingBoundaries(shape, base));
  const sweep = new MarkSweep(marks.buckets);
  const buckets = shape.cells.flatMap(({ range, entryBucketSplits }) => {
    const boundaries = both(sweep.coldOver(range), entryBucketSplits);
    return boundaries.length === 0 ? [] : [{ range, boundaries }];
  });
  return { segments, buckets };
}

/** Returns the union of two sets of cold marks, with the bucket marks grouped by the segments of `shape`. */
export function uniteMarks(a: ColdMarks, b: ColdMarks, shape: Shape): ColdMarks {
  if (b.segments.length === 0 && b.buckets.length === 0) return a;
  if (a.segments.length === 0 && a.buckets.length === 0) return b;
  const inA = new MarkSweep(a.buckets);
  const inB = new MarkSweep(b.buckets);
  const buckets = shape.cells.flatMap(({ range }) => {
    const boundaries = unionBoundaries(inA.coldOver(range), inB.coldOver(range));
    return boundaries.length === 0 ? [] : [{ range, boundaries }];
  });
  return { segments: unionBoundaries(a.segments, b.segments), buckets };
}

export function equalMarks(a: ColdMarks | undefined, b: ColdMarks | undefined): boolean {
  if (a === b) return true;
  if (a === undefined || b === undefined) return false;
  return (
    equalBoundaries(a.segments, b.segments) &&
    a.buckets.length === b.buckets.length &&
    a.buckets.every((mark, i) => {
      const other = b.buckets[i] as BucketMarks;
      return equalRanges(mark.range, other.range) && equalBoundaries(mark.boundaries, other.boundaries);
    })
  );
}

/**
 * Handles an operator's request that the segments in `range` have only the bucket boundaries `splits`. Clears the cold marks of
 * those boundaries, and sets a cold mark on every other bucket boundary in the range.
 */
export function marksDownTo(marks: ColdMarks, shape: Shape, range: HashRange, splits: readonly number[]): ColdMarks {
  const named = withoutMarks(marks, { segments: [], buckets: [{ range, boundaries: splits }] });
  const fewer = shape.cells.flatMap((cell) => {
    const cold = covers(range, cell.range) ? without(cell.entryBucketSplits, splits) : [];
    return cold.length === 0 ? [] : [{ range: cell.range, boundaries: cold }];
  });
  return uniteMarks(named, { segments: [], buckets: fewer }, shape);
}

export function withoutMarks(marks: ColdMarks, wanted: ColdMarks): ColdMarks {
  const buckets = marks.buckets.flatMap((mark) => {
    const boundaries = wanted.buckets
      .filter(({ range }) => overlaps(range, mark.range))
      .reduce((left, { boundaries: named }) => without(left, named), mark.boundaries);
    return boundaries.length === 0 ? [] : [{ range: mark.range, boundaries }];
  });
  return { segments: without(marks.segments, wanted.segments), buckets };
}
