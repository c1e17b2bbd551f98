/**
 * Changes a topic's layout. One transaction stores the layout, seals the replaced segments and copies their dedup state, which
 * detects duplicates, to the new segments. So the new segments recognise every entry that the old ones have stored.
 */
import { IsthmusError, show } from '../../modules/errors.js';
import { formatLayout, type Layout, type Segment } from '../../modules/layout/index.js';
import type { Tables } from './environment.js';
import { type TopicState, unknownSegment } from './topic-state.js';
import { inheritWindow } from './windows.js';

/** Replaces the layout `current` by `next`. Returns the ids of the removed segments, whose entries must then be deleted. */
export function recordLayout(
  tables: Tables,
  topicId: number,
  current: Layout | undefined,
  next: Layout,
): readonly number[] {
  for (const segmentId of next.segments.keys()) refuseDeleted(tables, topicId, segmentId);

  tables.layouts.put(topicId, JSON.stringify(formatLayout(next)));
  // Process parent segments, which have lower ids, before the child segments that inherit their dedup state.
  const ascending = [...next.segments.values()].sort((a, b) => a.segmentId - b.segmentId);
  for (const segment of ascending) {
    if (current?.segments.has(segment.segmentId) !== true) inheritWindow(tables, topicId, next, segment);
    recordSegment(tables, topicId, segment);
  }
  const gone = [...(current?.segments.keys() ?? [])].filter((segmentId) => !next.segments.has(segmentId));
  for (const segmentId of gone) markDeleted(tables, topicId, segmentId);

  return gone;
}

function recordSegment(tables: Tables, topicId: number, { segmentId, state }: Segment): void {
  const row = tables.segments.get([topicId, segmentId]);
  const sealed = state === 'sealed' || row?.state === 'sealed';
  tables.segments.put([topicId, segmentId], { state: sealed ? 'sealed' : 'open', entries: row?.entries ?? 0 });
}

/** Seals segments permanently. Throws `invalidArgument` for a segment that does not exist. */
export function sealSegments(tables: Tables, topic: TopicState, segmentIds: readonly number[]): void {
  const rows = segmentIds.map((segmentId) => {
    const row = tables.segments.get([topic.id, segmentId]);
    if (row === undefined || row.state === 'deleted') throw unknownSegment(topic.name, segmentId);
    return [segmentId, row] as const;
  });
  for (const [segmentId, { entries }] of rows) {
    tables.segments.put([topic.id, segmentId], { state: 'sealed', entries });
  }
}

function markDeleted(tables: Tables, topicId: number, segmentId: number): void {
  const row = tables.segments.get([topicId, segmentId]);
  if (row === undefined) return;
  tables.segments.put([topicId, segmentId], { ...row, state: 'deleted' });
}

function refuseDeleted(tables: Tables, topicId: number, segmentId: number): void {
  if (tables.segments.get([topicId, segmentId])?.state !== 'deleted') return;
  throw new IsthmusError('invalidOperation', `segment ${show(segmentId)}: it was deleted, and ids are never reused`);
}
