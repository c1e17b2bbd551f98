/** Layouts of topics that begin as classic Pulsar topics: first with partitions, after the migration with range segments. */
import { isLegacy, type Layout, parseLayout } from '../../../../src/modules/layout/index.js';
import { equalWidthSplits } from '../../../../src/modules/ring/index.js';

/** The layout of a classic topic: each partition is a legacy segment. */
export function legacyLayout(partitions: number, nowMs: number): Layout {
  const segments = Array.from({ length: partitions }, (_, segmentId) => [
    segmentId,
    {
      segmentId,
      hashRange: { start: 0, end: 0xffff },
      state: 'ACTIVE',
      createdAtEpoch: 0,
      sealedAtEpoch: -1,
      createdAtMs: nowMs,
      sealedAtMs: -1,
      legacyTopicName: `persistent://t/n/x-partition-${segmentId}`,
    },
  ]);
  return parseLayout({ epoch: 0, nextSegmentId: partitions, segments: Object.fromEntries(segments) });
}

/** The layout of a classic topic after its migration: all partitions are sealed, and each new segment replaces all of them. */
export function migratedLayout({ epoch, active, nextSegmentId }: Layout, count: number, nowMs: number): Layout {
  const childIds = Array.from({ length: count }, (_, i) => nextSegmentId + i);
  const parentIds = active.map(({ segmentId }) => segmentId);
  const width = 0x10000 / count;
  const segments = [
    ...active.map((segment) => ({
      segmentId: segment.segmentId,
      hashRange: segment.range,
      state: 'SEALED',
      childIds,
      createdAtEpoch: segment.createdAtEpoch,
      sealedAtEpoch: epoch + 1,
      createdAtMs: segment.createdAtMs,
      sealedAtMs: nowMs,
      legacyTopicName: segment.legacyTopicName,
    })),
    ...childIds.map((segmentId, i) => ({
      segmentId,
      hashRange: { start: i * width, end: (i + 1) * width - 1 },
      state: 'ACTIVE',
      parentIds,
      entryBucketSplits: equalWidthSplits(2),
      createdAtEpoch: epoch + 1,
      sealedAtEpoch: -1,
      createdAtMs: nowMs,
      sealedAtMs: -1,
    })),
  ];
  return parseLayout({
    epoch: epoch + 1,
    nextSegmentId: nextSegmentId + count,
    segments: Object.fromEntries(segments.map((segment) => [segment.segmentId, segment])),
  });
}

/** True while a topic still has the partitions of a classic topic. */
export function isClassic({ active }: Layout): boolean {
  return active.some(isLegacy);
}
