/** Builds layouts. Every layout change that creates segments uses `replaceSegments`. */
import { checkInteger, IsthmusError } from '../errors.js';
import type { Cell } from './segment.js';
import { isLegacy, type Layout, type Segment } from './segment.js';

export interface NewSegment extends Cell {
  /** The ids of the active segments that the new segment replaces, in the order in which they are stored. */
  readonly parentIds: readonly number[];
}

function byRange(a: Segment, b: Segment): number {
  return isLegacy(a) && isLegacy(b) ? a.segmentId - b.segmentId : a.range.start - b.range.start;
}

/** Builds a layout from its stored fields, and finds its active segments. */
export function assembleLayout(members: Omit<Layout, 'active'>): Layout {
  const active = [...members.segments.values()].filter((segment) => segment.state === 'active').sort(byRange);
  return { ...members, active };
}

export function bornSegment(segmentId: number, from: NewSegment, epoch: number, nowMs: number): Segment {
  return {
    segmentId,
    range: from.range,
    state: 'active',
    parentIds: from.parentIds,
    childIds: [],
    entryBucketSplits: from.entryBucketSplits,
    createdAtEpoch: epoch,
    sealedAtEpoch: -1,
    createdAtMs: nowMs,
    sealedAtMs: -1,
  };
}

/**
 * Adds the new segments in `created` with the next ids, seals the segments that they replace (their parents), and raises the
 * epoch by one. The new segments must be in the order of their ranges, and cover exactly the ranges of their parents.
 */
export function replaceSegments(
  layout: Layout,
  created: readonly NewSegment[],
  nowMs: number,
  base: readonly number[] | undefined = layout.base,
): Layout {
  checkInteger('nowMs', nowMs);
  const epoch = layout.epoch + 1;
  const nextSegmentId = layout.nextSegmentId + created.length;
  if (!Number.isSafeInteger(epoch) || !Number.isSafeInteger(nextSegmentId)) {
    throw new IsthmusError('invalidOperation', `epoch ${epoch} or segment id ${nextSegmentId} is not a safe integer`);
  }
  const segments = new Map(layout.segments);
  const childIds = new Map<number, number[]>();
  created.forEach((from, i) => {
    const segmentId = layout.nextSegmentId + i;
    segments.set(segmentId, bornSegment(segmentId, from, epoch, nowMs));
    for (const parentId of from.parentIds) {
      const siblings = childIds.get(parentId);
      if (siblings === undefined) childIds.set(parentId, [segmentId]);
      else siblings.push(segmentId);
    }
  });
  for (const [parentId, children] of childIds) {
    const parent = segments.get(parentId) as Segment;
    segments.set(parentId, {
      ...parent,
      state: 'sealed',
      childIds: children,
      sealedAtEpoch: epoch,
      sealedAtMs: nowMs,
    });
  }
  return assembleLayout({ ...layout, epoch, nextSegmentId, segments, ...(base === undefined ? {} : { base }) });
}
