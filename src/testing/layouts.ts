/**
 * Random valid layouts for property tests. If a test fails, its layout is reduced to few segments with round boundaries. Each
 * results from a random sequence of operations, so its epoch, its segment ids and the replaced segments are realistic.
 */
import * as fc from 'fast-check';
import type { Shape } from '../modules/join-lattice/index.js';
import {
  createLayout,
  isLegacy,
  type Layout,
  mergeSegments,
  pruneSegment,
  rebucketSegment,
  type Segment,
  splitSegment,
} from '../modules/layout/index.js';
import { equalBoundaries, equalWidthSplits, formatRange, RING_END } from '../modules/ring/index.js';
import { applyShape } from '../replication/layout-changes/index.js';

/** The creation time in all generated layouts, so that they do not depend on a clock. */
const NOW_MS = 1_700_000_000_000;

/** Generates a boundary from 1 to 0xFFFF. Most are multiples of 0x1000, so that generated layouts often share boundaries. */
function arbBoundary(): fc.Arbitrary<number> {
  return fc.oneof(
    { weight: 4, arbitrary: fc.integer({ min: 1, max: 15 }).map((i) => i * 0x1000) },
    { weight: 1, arbitrary: fc.constantFrom(1, 0x5555, 0xaaaa, RING_END) },
    { weight: 1, arbitrary: fc.integer({ min: 1, max: RING_END }) },
  );
}

/** Up to `maxLength` boundaries from 1 to 0xFFFF, strictly ascending. */
function arbBoundaries(maxLength: number): fc.Arbitrary<number[]> {
  return fc.uniqueArray(arbBoundary(), { maxLength }).map((boundaries) => boundaries.sort((a, b) => a - b));
}

/** The boundaries of buckets: 1 to 8 equal buckets, or up to four boundaries anywhere. */
export function arbBucketSplits(): fc.Arbitrary<readonly number[]> {
  return fc.oneof(fc.integer({ min: 1, max: 8 }).map(equalWidthSplits), arbBoundaries(4));
}

/** The options of `arbShape`. */
export interface ShapeArbitraryOptions {
  /** The maximum number of segments in a generated shape; default 6. */
  readonly maxCells?: number;
}

/** The boundaries of segments and buckets, without ids. Together, the segments cover all hashes. */
export function arbShape({ maxCells = 6 }: ShapeArbitraryOptions = {}): fc.Arbitrary<Shape> {
  const later = fc.uniqueArray(fc.record({ start: arbBoundary(), splits: arbBucketSplits() }), {
    maxLength: maxCells - 1,
    selector: (cell) => cell.start,
  });
  return fc.tuple(arbBucketSplits(), later).map(([splits, cells]) => tiled([{ start: 0, splits }, ...cells]));
}

function tiled(cells: { readonly start: number; readonly splits: readonly number[] }[]): Shape {
  cells.sort((a, b) => a.start - b.start);
  return {
    cells: cells.map(({ start, splits }, i) => ({
      range: { start, end: (cells[i + 1]?.start ?? RING_END + 1) - 1 },
      entryBucketSplits: splits,
    })),
  };
}

/** One generated layout operation. `pick` is a random number that selects the segment to which the operation applies. */
export type LayoutStep =
  | { readonly type: 'split' | 'merge' | 'prune'; readonly pick: number; readonly classic: boolean }
  | { readonly type: 'rebucket'; readonly pick: number; readonly splits: readonly number[] }
  | { readonly type: 'applyShape'; readonly shape: Shape };

/** The operations that led to a layout. Test reports show them instead of the layout, because they are shorter. */
export interface LayoutHistory {
  readonly segments: number;
  readonly steps: readonly LayoutStep[];
}

/** The options of `arbLayout` and `arbLayoutHistory`. */
export interface LayoutArbitraryOptions {
  /** The maximum number of operations, such as splits and merges, that lead to a generated layout; default 8. */
  readonly maxSteps?: number;
  /** If true, uses only the operations of Pulsar brokers: midpoint splits, merges, equal buckets, and removals. */
  readonly planHost?: boolean;
}

/** A number of initial segments, and random operations on them. `layoutAfter` returns the resulting layout. */
export function arbLayoutHistory(options: LayoutArbitraryOptions = {}): fc.Arbitrary<LayoutHistory> {
  const { maxSteps = 8, planHost = false } = options;
  const pick = fc.nat({ max: 15 });
  const splits = planHost ? fc.integer({ min: 1, max: 8 }).map(equalWidthSplits) : arbBucketSplits();
  const moves = fc.record({
    type: fc.constantFrom('split' as const, 'merge' as const, 'prune' as const),
    pick,
    classic: planHost ? fc.constant(true) : fc.boolean(),
  });
  const rebuckets = fc.record({ type: fc.constant('rebucket' as const), pick, splits });
  const folds = fc.record({ type: fc.constant('applyShape' as const), shape: arbShape() });
  const step: fc.Arbitrary<LayoutStep> = planHost
    ? fc.oneof({ weight: 3, arbitrary: moves }, { weight: 1, arbitrary: rebuckets })
    : fc.oneof({ weight: 4, arbitrary: moves }, { weight: 1, arbitrary: rebuckets }, { weight: 1, arbitrary: folds });
  return fc.record({ segments: fc.integer({ min: 1, max: 7 }), steps: fc.array(step, { maxLength: maxSteps }) });
}

/** A layout after random operations. Test reports show it as one line. */
export function arbLayout(options?: LayoutArbitraryOptions): fc.Arbitrary<Layout> {
  return arbLayoutHistory(options).map((history) => {
    const layout = layoutAfter(history);
    return printedAs(layout, `layout(epoch ${layout.epoch}: ${describeSegments([...layout.segments.values()])})`);
  });
}

/** Makes fast-check print a value as this text. The added property is not enumerable, so comparisons and copies ignore it. */
export function printedAs<T extends object>(value: T, text: string): T {
  return Object.defineProperty(value, fc.toStringMethod, { value: () => text });
}

/** Describes segments in one line: ids, ranges, bucket boundaries and state. */
export function describeSegments(segments: readonly Segment[]): string {
  const lines = segments.map((segment) => {
    const splits = segment.entryBucketSplits.map((split) => split.toString(16)).join(' ');
    const kind = `${isLegacy(segment) ? ' legacy' : ''}${segment.state === 'sealed' ? ' sealed' : ''}`;
    return `${segment.segmentId}=${formatRange(segment.range)}[${splits}]${kind}`;
  });
  return lines.join(', ');
}

/** Returns the layout after the operations of a history. An operation that the layout does not allow is skipped. */
export function layoutAfter(history: LayoutHistory): Layout {
  return history.steps.reduce(afterStep, createLayout({ segments: history.segments, nowMs: NOW_MS }));
}

function afterStep(layout: Layout, step: LayoutStep): Layout {
  switch (step.type) {
    case 'split': {
      const { segmentId, range } = picked(layout.active, step.pick);
      const bucketPolicy = step.classic ? 'divide' : 'inherit';
      return range.start === range.end ? layout : splitSegment(layout, segmentId, { bucketPolicy, nowMs: NOW_MS });
    }
    case 'merge': {
      if (layout.active.length === 1) return layout;
      const left = picked(layout.active.slice(0, -1), step.pick);
      const right = layout.active[layout.active.indexOf(left) + 1] as Segment;
      const bucketPolicy = step.classic ? 'sum' : 'union';
      return mergeSegments(layout, left.segmentId, right.segmentId, { bucketPolicy, nowMs: NOW_MS });
    }
    case 'rebucket': {
      const { segmentId, entryBucketSplits } = picked(layout.active, step.pick);
      if (equalBoundaries(entryBucketSplits, step.splits)) return layout;
      return rebucketSegment(layout, segmentId, step.splits, { nowMs: NOW_MS });
    }
    case 'prune': {
      const roots = [...layout.segments.values()].filter((s) => s.state === 'sealed' && s.parentIds.length === 0);
      return roots.length === 0 ? layout : pruneSegment(layout, picked(roots, step.pick).segmentId);
    }
    case 'applyShape':
      return applyShape(layout, step.shape, { nowMs: NOW_MS });
  }
}

function picked(segments: readonly Segment[], pick: number): Segment {
  return segments[pick % segments.length] as Segment;
}
