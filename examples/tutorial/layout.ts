/** The layout of a cluster: the segments that take writes, and how a split or a merge replaces them. */
import { isDeepStrictEqual } from 'node:util';
import { DedupWindow } from 'isthmus/dedup-keys';
import type { Cell, HashRange, Shape } from 'isthmus/join-lattice';
import { type ColdMarks, siblingBoundaries } from 'isthmus/merge-rule';
import type { Segment, Store } from './store.js';

/** The shape whose segments begin at these hashes. Each segment has one bucket. */
export function shapeFrom(starts: readonly number[]): Shape {
  const cells = starts.map((start, index) => {
    const nextStart = starts[index + 1] ?? 0x10000;
    return { range: { start, end: nextStart - 1 }, entryBucketSplits: [] };
  });
  return { cells };
}

/** The segments that take writes, in the order of their ranges. */
export function activeSegments(segments: readonly Segment[]): Segment[] {
  const active = segments.filter((segment) => !segment.isSealed);
  return active.sort((a, b) => a.range.start - b.range.start);
}

export function currentShape(store: Store): Shape {
  const cells = activeSegments(store.read()).map(({ range, entryBucketSplits }) => ({ range, entryBucketSplits }));
  return { cells };
}

/** Only a boundary between siblings may have a cold mark. So compute the marks again for each new shape. */
export function coldMarksOf(shape: Shape, unneeded: readonly number[]): ColdMarks {
  return { segments: siblingBoundaries(shape).filter((boundary) => unneeded.includes(boundary)), buckets: [] };
}

/** Splits and merges segments until the store has the ranges and the buckets of `shape`. */
export function applyShape(store: Store, shape: Shape): void {
  store.transaction((segments) => {
    const active = activeSegments(segments);
    for (const cell of shape.cells) {
      // A segment that exists keeps its window, so it is safe to apply a shape twice.
      if (active.some((segment) => isSameCell(segment, cell))) continue;

      // The parents are the segments that have had these keys so far. Seal them before you read their windows.
      const parents = active.filter((segment) => overlaps(segment.range, cell.range));
      for (const parent of parents) parent.isSealed = true;

      // The new segment must recognise the copies that its parents have stored.
      const windows = parents.map(({ range, window }) => ({ range, window: DedupWindow.restore(window) }));
      const window = DedupWindow.inherit(windows).snapshot();

      const segmentId = segments.length;
      segments.push({ ...cell, segmentId, createdAtMs: Date.now(), batches: [], isSealed: false, cursor: 0, window });
    }
  });
}

/** Compares the buckets too, because otherwise two clusters with different buckets would never get the same shape. */
function isSameCell(a: Cell, b: Cell): boolean {
  const isSameRange = a.range.start === b.range.start && a.range.end === b.range.end;
  return isSameRange && isDeepStrictEqual(a.entryBucketSplits, b.entryBucketSplits);
}

export function overlaps(a: HashRange, b: HashRange): boolean {
  return a.start <= b.end && b.start <= a.end;
}
