/**
 * The operations that change a layout: split, merge, rebucket (change a segment's buckets), rollover (replace a segment with an
 * identical one) and prune. Each increments the epoch. By default, new segments inherit their parents' bucket boundaries. The
 * options `divide` and `sum` imitate Pulsar instead: a split halves the bucket count, and a merge adds both counts.
 */
import { IsthmusError, show } from '../errors.js';
import {
  cutRange,
  equalBoundaries,
  equalWidthSplits,
  formatRange,
  midpoint,
  parseBoundaries,
  RING_END,
  unionBoundaries,
} from '../ring/index.js';
import { assembleLayout, replaceSegments } from './assemble.js';
import { requireActive } from './checks.js';
import type { Layout, Segment } from './segment.js';

/** The options of `splitSegment`. */
export interface SplitOptions {
  /** Strictly ascending boundaries inside the segment, at which it is cut. Default: its midpoint. */
  readonly at?: readonly number[];
  /** The new segments' buckets. `inherit` (default): the parent's. `divide`: half as many (at least one), of equal width. */
  readonly bucketPolicy?: 'inherit' | 'divide';
  /** The current time in milliseconds since the epoch. */
  readonly nowMs: number;
}

/** The options of `mergeSegments`. */
export interface MergeOptions {
  /**
   * The merged segment's buckets. `union` (default) keeps both parents' bucket boundaries. `sum` creates equal-width buckets, as
   * many as both parents have in total.
   */
  readonly bucketPolicy?: 'union' | 'sum';
  /** The current time in milliseconds since the epoch. */
  readonly nowMs: number;
}

/** The number of equal-width buckets in each new segment after a Pulsar broker has split a segment with `buckets` buckets. */
export function dividedCount(buckets: number): number {
  return Math.max(1, Math.floor(buckets / 2));
}

/** The bucket count that a Pulsar broker gives a merged segment: the sum of both parents' counts, capped at 65536. */
export function summedCount(a: number, b: number): number {
  return Math.min(a + b, RING_END + 1);
}

/**
 * Replaces an active segment by two or more new ones. Throws `invalidOperation` if the segment cannot be cut at these boundaries,
 * and `invalidArgument` if `at` is not a list of boundaries.
 */
export function splitSegment(layout: Layout, segmentId: number, options: SplitOptions): Layout {
  const parent = requireActive(layout, segmentId);
  const at = options.at === undefined ? [midpointOf(parent)] : cutsInside(parent, options.at);
  const entryBucketSplits =
    options.bucketPolicy === 'divide'
      ? equalWidthSplits(dividedCount(parent.entryBucketSplits.length + 1))
      : parent.entryBucketSplits;
  const children = cutRange(parent.range, at).map((range) => ({ range, entryBucketSplits, parentIds: [segmentId] }));
  return replaceSegments(layout, children, options.nowMs);
}

function midpointOf({ segmentId, range }: Segment): number {
  if (range.start < range.end) return midpoint(range);
  throw new IsthmusError(
    'invalidOperation',
    `segment ${segmentId} has a single hash (${formatRange(range)}) and cannot be split`,
  );
}

function cutsInside({ segmentId, range }: Segment, at: readonly number[]): readonly number[] {
  const cuts = parseBoundaries(at, 'at', 'invalidArgument');
  const outside = cuts.find((cut) => cut <= range.start || cut > range.end);
  if (cuts.length > 0 && outside === undefined) return cuts;
  throw new IsthmusError(
    'invalidOperation',
    `at is ${show(at)}: must be one or more boundaries inside ${formatRange(range)}, the range of segment ${segmentId}`,
  );
}

/**
 * Replaces two adjacent active segments by one. The layout lists the old segments in the given order, as in Pulsar. Does not
 * check that both result from the same split. Throws `invalidOperation`.
 */
export function mergeSegments(layout: Layout, leftId: number, rightId: number, options: MergeOptions): Layout {
  const a = requireActive(layout, leftId);
  const b = requireActive(layout, rightId);
  if (a.range.end + 1 !== b.range.start && b.range.end + 1 !== a.range.start) {
    throw new IsthmusError(
      'invalidOperation',
      `segments ${leftId} (${formatRange(a.range)}) and ${rightId} (${formatRange(b.range)}) are not adjacent`,
    );
  }
  const entryBucketSplits =
    options.bucketPolicy === 'sum'
      ? equalWidthSplits(summedCount(a.entryBucketSplits.length + 1, b.entryBucketSplits.length + 1))
      : unionBoundaries(a.entryBucketSplits, b.entryBucketSplits);
  const merged = {
    range: { start: Math.min(a.range.start, b.range.start), end: Math.max(a.range.end, b.range.end) },
    entryBucketSplits,
    parentIds: [leftId, rightId],
  };
  return replaceSegments(layout, [merged], options.nowMs);
}

/**
 * Replaces an active segment by one of the same range with other bucket boundaries, because those of an existing
 * segment never change. Throws `invalidArgument` if `splits` is not a list of boundaries, and `invalidOperation` if the
 * segment already has them.
 */
export function rebucketSegment(
  layout: Layout,
  segmentId: number,
  splits: readonly number[],
  options: { readonly nowMs: number },
): Layout {
  const parent = requireActive(layout, segmentId);
  const entryBucketSplits = parseBoundaries(splits, 'splits', 'invalidArgument');
  if (equalBoundaries(entryBucketSplits, parent.entryBucketSplits)) {
    throw new IsthmusError(
      'invalidOperation',
      `segment ${segmentId} already has the bucket boundaries ${show(splits)}`,
    );
  }
  return replaceSegments(layout, [{ range: parent.range, entryBucketSplits, parentIds: [segmentId] }], options.nowMs);
}

/**
 * Replaces active segments by new ones with the same ranges and buckets, in one layout change. Used for segments that are active
 * in the layout, although they no longer accept writes. Throws `invalidOperation`.
 */
export function rolloverSegments(
  layout: Layout,
  segmentIds: readonly number[],
  options: { readonly nowMs: number },
): Layout {
  const created = segmentIds
    .map((segmentId) => requireActive(layout, segmentId))
    .sort((a, b) => a.range.start - b.range.start)
    .map(({ segmentId, range, entryBucketSplits }) => ({ range, entryBucketSplits, parentIds: [segmentId] }));
  return created.length === 0 ? layout : replaceSegments(layout, created, options.nowMs);
}

/**
 * Prunes a sealed segment. The caller must make sure that it is fully consumed and replicated. The record of the topic's initial
 * boundaries is preserved. Throws `invalidOperation` if the segment is active or does not exist.
 *
 * @example
 * ```ts
 * const next = pruneSegment(layout, segment.segmentId); // commit it to your layout store
 * ```
 */
export function pruneSegment(layout: Layout, segmentId: number): Layout {
  const pruned = layout.segments.get(segmentId);
  if (pruned === undefined || pruned.state === 'active') {
    const why = pruned === undefined ? 'does not exist in this layout' : 'is active: only sealed segments are pruned';
    throw new IsthmusError('invalidOperation', `segment ${show(segmentId)} ${why}`);
  }
  if (!Number.isSafeInteger(layout.epoch + 1)) {
    throw new IsthmusError('invalidOperation', `epoch ${layout.epoch} is the last safe integer`);
  }
  const others = (ids: readonly number[]) => ids.filter((id) => id !== segmentId);
  const segments = new Map(layout.segments);
  segments.delete(segmentId);
  for (const id of pruned.childIds) {
    const child = segments.get(id) as Segment;
    segments.set(id, { ...child, parentIds: others(child.parentIds) });
  }
  for (const id of pruned.parentIds) {
    const parent = segments.get(id) as Segment;
    segments.set(id, { ...parent, childIds: others(parent.childIds) });
  }
  return assembleLayout({ ...layout, epoch: layout.epoch + 1, segments });
}
