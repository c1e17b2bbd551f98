/** Creates the first layout of a topic, with segments of equal width, at given boundaries, or with fixed partitions. */
import { checkInteger, IsthmusError, show } from '../errors.js';
import { cutRange, equalWidthSplits, FULL_RANGE, type HashRange, parseBoundaries, RING_END } from '../ring/index.js';
import { assembleLayout, bornSegment } from './assemble.js';
import { deriveBase } from './base.js';
import { fixedPartitionName, type Layout, type Segment } from './segment.js';

/** The segments and buckets of a new topic. */
export interface CreateLayoutOptions {
  /** Number of segments, 1..65536; default 1. Each covers floor(65536 / n) hashes; the last also takes the remainder. */
  readonly segments?: number;
  /** Alternative to `segments`: the starts of all segments except the first, strictly ascending in 1..0xFFFF. */
  readonly boundaries?: readonly number[];
  /**
   * Alternative to `segments`: the number of fixed partitions, 1..65536. As a source, a partition may have any key. As a destination,
   * it gets the keys whose segment hash, divided by this number, leaves its id. Partitions cannot be split or merged.
   */
  readonly partitions?: number;
  /** Number of equal-width buckets per segment, 1..65536. Default: `max(1, floor(4 / segments))`, and 1 for partitions. */
  readonly buckets?: number;
  /** The current time in milliseconds since the epoch. */
  readonly nowMs: number;
}

/** The default number of buckets of a topic, the total of all its segments. */
const BUCKET_BUDGET = 4;

/**
 * Creates the first layout of a new topic, at epoch 0. Throws `invalidArgument`.
 *
 * @example
 * ```ts
 * const layout = createLayout({ segments: 4, nowMs: Date.now() });
 * ```
 */
export function createLayout(options: CreateLayoutOptions): Layout {
  checkInteger('nowMs', options.nowMs);
  const isPartitioned = options.partitions !== undefined;
  const ranges = isPartitioned ? partitionRanges(options) : cutRange(FULL_RANGE, firstBoundaries(options));
  const usualBuckets = isPartitioned ? 1 : Math.max(1, Math.floor(BUCKET_BUDGET / ranges.length));
  const entryBucketSplits = equalWidthSplits(options.buckets ?? usualBuckets);
  const segments = new Map<number, Segment>();
  ranges.forEach((range, segmentId) => {
    const segment = bornSegment(segmentId, { range, entryBucketSplits, parentIds: [] }, 0, options.nowMs);
    segments.set(segmentId, isPartitioned ? { ...segment, legacyTopicName: fixedPartitionName(segmentId) } : segment);
  });
  const base = deriveBase(segments.values());
  return assembleLayout({
    epoch: 0,
    nextSegmentId: ranges.length,
    segments,
    ...(base === undefined ? {} : { base }),
    properties: {},
    deleted: false,
  });
}

function partitionRanges({ partitions, segments, boundaries }: CreateLayoutOptions): HashRange[] {
  if (segments !== undefined || boundaries !== undefined) {
    const other = segments === undefined ? 'boundaries' : 'segments';
    throw new IsthmusError(
      'invalidArgument',
      `partitions is ${show(partitions)} and ${other} is set too: pass only one of them`,
    );
  }
  return Array.from({ length: checkInteger('partitions', partitions, 1, RING_END + 1) }, () => FULL_RANGE);
}

function firstBoundaries({ segments, boundaries }: CreateLayoutOptions): readonly number[] {
  if (boundaries !== undefined) {
    if (segments === undefined) return parseBoundaries(boundaries, 'boundaries', 'invalidArgument');
    throw new IsthmusError(
      'invalidArgument',
      `segments is ${show(segments)} and boundaries is set too: pass only one of them`,
    );
  }
  const count = checkInteger('segments', segments ?? 1, 1, RING_END + 1);
  const width = Math.floor((RING_END + 1) / count);
  return Array.from({ length: count - 1 }, (_, i) => (i + 1) * width);
}
