/** Compares a layout with an earlier one of the same topic, to find a restore or a new topic of the same name. */
import { isLegacy, type Layout, type Segment } from './segment.js';

type Segments = Pick<Layout, 'segments'>;

export type SegmentFact = 'same' | 'pruned' | 'reopened' | 'undone' | 'replaced';

/** The creation time of a segment. 0 for a legacy segment, because the broker does not report its real creation time. */
export function createdAtMsOf(segment: Segment): number {
  return isLegacy(segment) ? 0 : segment.createdAtMs;
}

/** The present state of the segment with this id and creation time. `undone` can also mean that the layout is outdated. */
export function segmentFact({ segments }: Segments, segmentId: number, createdAtMs: number): SegmentFact {
  const now = segments.get(segmentId);
  const all = [...segments.values()];
  if (now !== undefined && createdAtMsOf(now) === createdAtMs) return 'same';
  // Pruning never removes the segment with the highest id.
  if (now === undefined && all.some((one) => one.segmentId > segmentId)) return 'pruned';
  // A restored topic keeps the segments from before this one, and a new topic has none.
  const hasOlder = all.some((one) => one.segmentId < segmentId && createdAtMsOf(one) <= createdAtMs);
  return hasOlder && now?.createdAtEpoch !== 0 ? 'undone' : 'replaced';
}

/** True if the topic was recreated between the two layouts, for example if the same segment ids have new creation times. */
export function isReplaced(before: Pick<Layout, 'segments'>, later: Pick<Layout, 'segments'>): boolean {
  const known = [...later.segments.values()].flatMap((now) => before.segments.get(now.segmentId) ?? []);
  if (known.length > 0) return known.every((one) => segmentFact(later, one.segmentId, createdAtMsOf(one)) !== 'same');
  return Math.min(...later.segments.keys()) < Math.max(...before.segments.keys());
}

/** What has become of the segments of an earlier layout. */
export function layoutFact(layout: Segments, before: Segments): SegmentFact {
  // A new segment can seem older too, because its time comes from the clock of another broker.
  const lastId = Math.max(...before.segments.keys());
  const oldestMs = ({ segments }: Segments) =>
    Math.min(...[...segments.values()].filter(({ segmentId }) => segmentId <= lastId).map(createdAtMsOf));
  // Only a backup brings back a segment that is older than all known ones. The age of a legacy segment is unknown.
  if (oldestMs(layout) > 0 && oldestMs(layout) < oldestMs(before)) return 'undone';
  if (isReplaced(before, layout)) return 'replaced';
  for (const known of before.segments.values()) {
    const now = layout.segments.get(known.segmentId);
    if (now === undefined || createdAtMsOf(now) !== createdAtMsOf(known)) {
      if (segmentFact(layout, known.segmentId, createdAtMsOf(known)) !== 'pruned') return 'undone';
    } else if (known.state === 'sealed' && now.state === 'active') return 'reopened';
  }
  // A pruned segment is back. It need not be the oldest one.
  return [...layout.segments.keys()].some((id) => id < lastId && !before.segments.has(id)) ? 'undone' : 'same';
}

/** True if a restore has undone a change of the layout. */
export function hasGoneBack(layout: Segments, before: Segments): boolean {
  const fact = layoutFact(layout, before);
  return fact === 'undone' || fact === 'reopened';
}
