/** Computes the segments of a new topic, and those that a split, a merge or a change of buckets creates. It changes nothing. */
import type { Scalable, Segment } from './disk.js';

export type Change =
  | { readonly type: 'split'; readonly segmentIds: readonly [number] }
  | { readonly type: 'merge'; readonly segmentIds: readonly [number, number] }
  | { readonly type: 'rebucket'; readonly segmentIds: readonly [number]; readonly buckets: number };

interface Shape {
  readonly start: number;
  readonly end: number;
  readonly buckets: number;
}

const RING = 0x1_0000;

export const bucketsOf = ({ entryBucketSplits }: Segment): number => entryBucketSplits.length + 1;

export function initialSegments(count: number, nowMs: number): Segment[] {
  const [width, buckets] = [Math.floor(RING / count), Math.max(1, Math.floor(4 / count))];
  return Array.from({ length: count }, (_, i) => {
    const shape = { start: i * width, end: (i === count - 1 ? RING : (i + 1) * width) - 1, buckets };
    return segmentOf(shape, { segmentId: i, parentIds: [], createdAtEpoch: 0, createdAtMs: nowMs });
  });
}

export function migratedSegments(partitions: readonly string[], nowMs: number): Segment[] {
  const parentIds = partitions.map((_, i) => i);
  const childIds = parentIds.map((id) => id + partitions.length);
  const parents = partitions.map((legacyTopicName, segmentId): Segment => {
    const birth = { segmentId, parentIds: [], createdAtEpoch: 0, createdAtMs: nowMs };
    const whole = segmentOf({ start: 0, end: RING - 1, buckets: 1 }, birth);
    return { ...whole, legacyTopicName, childIds, state: 'SEALED', sealedAtEpoch: 0, sealedAtMs: nowMs };
  });
  const children = initialSegments(partitions.length, nowMs);
  return [...parents, ...children.map((one) => ({ ...one, segmentId: one.segmentId + partitions.length, parentIds }))];
}

/** Returns the children, or the text with which a broker refuses the change. */
export function childrenOf(layout: Scalable, change: Change, nowMs: number): Segment[] | string {
  const shapes = shapesOf(layout, change);
  if (typeof shapes === 'string') return shapes;
  const common = { parentIds: change.segmentIds, createdAtEpoch: layout.epoch + 1, createdAtMs: nowMs };
  return shapes.map((shape, i) => segmentOf(shape, { ...common, segmentId: layout.nextSegmentId + i }));
}

function shapesOf({ segments }: Scalable, change: Change): Shape[] | string {
  const parents = change.segmentIds.flatMap((id) => segments.get(id) ?? []);
  const [low, high] = parents.toSorted((a, b) => a.hashRange.start - b.hashRange.start);
  if (low === undefined || parents.length < change.segmentIds.length) return 'Segment not found';
  if (parents.some(({ state }) => state !== 'ACTIVE')) {
    return high ? 'Both segments must be active' : `Cannot ${change.type} non-active segment: ${low.segmentId}`;
  }
  const { start, end } = low.hashRange;
  if (high !== undefined) {
    if (end + 1 !== high.hashRange.start) return 'Segments are not adjacent';
    return [{ start, end: high.hashRange.end, buckets: Math.min(1_024, bucketsOf(low) + bucketsOf(high)) }];
  }
  if (change.type === 'rebucket') {
    const { buckets } = change;
    if (!(buckets >= 1 && buckets <= 1_024)) return `bucketCount must be in [1, 1024]: ${buckets}`;
    if (buckets === bucketsOf(low)) return `Segment ${low.segmentId} already has the requested entry-bucket splits`;
    return [{ start, end, buckets }];
  }
  if (start === end) return 'Cannot split range of size 1';
  const [middle, buckets] = [start + Math.floor((end - start) / 2), Math.max(1, Math.floor(bucketsOf(low) / 2))];
  return [
    { start, end: middle, buckets },
    { start: middle + 1, end, buckets },
  ];
}

function segmentOf(
  { start, end, buckets }: Shape,
  birth: Pick<Segment, 'segmentId' | 'parentIds' | 'createdAtEpoch' | 'createdAtMs'>,
): Segment {
  return {
    ...birth,
    hashRange: { start, end },
    entryBucketSplits: Array.from({ length: buckets - 1 }, (_, i) => Math.floor(((i + 1) * RING) / buckets)),
    state: 'ACTIVE',
    childIds: [],
    sealedAtEpoch: -1,
    sealedAtMs: -1,
  };
}
