/**
 * A remote with dedup windows that is created again gets all retained entries, because it may have lost its storage. That is wrong if
 * the topic was deleted on purpose. So a broker can say in the layout of a new topic which of its earlier topics it has deleted.
 */
import { type Layout, segmentFact } from '../../../../modules/layout/index.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import { DELETED_REMOTE } from '../cursor/losses.js';
import { ACCEPTED_ID, sessionRecord } from '../cursor/reset.js';
import type { RemoteTopicLayout } from '../remote-values.js';
import { remoteSegmentsOf } from './facts.js';

const PROPERTY = 'isthmus.deletedSegments';

/** The earliest and the latest creation time of the segments of all deleted topics, in milliseconds since the epoch. */
export type DeletedTimes = readonly [firstMs: number, lastMs: number];

/** The segments of `layout` must be newer than the deleted ones. */
export function withDeletedTimes(layout: Layout, times: DeletedTimes | undefined): Layout {
  return times === undefined
    ? layout
    : { ...layout, properties: { ...layout.properties, [PROPERTY]: times.join('..') } };
}

/** The cursors of the present source whose copies were all in a deleted topic. */
export function cursorsIntoDeleted(
  source: Layout,
  { properties }: RemoteTopicLayout,
  records: ReadonlyMap<number, CursorRecord>,
): readonly (readonly [segmentId: number, record: CursorRecord])[] {
  const [firstMs, lastMs] = properties?.[PROPERTY]?.split('..').map(Number) ?? [];
  if (firstMs === undefined || lastMs === undefined) return [];
  return [...records].filter(([segmentId, record]) => {
    if (segmentFact(source, segmentId, record.createdAtMs ?? 0) === 'replaced') return false;
    const times = remoteSegmentsOf(record).map(([, createdAtMs]) => createdAtMs);
    return times.length > 0 && times.every((atMs) => atMs >= firstMs && atMs <= lastMs);
  });
}

/**
 * Returns one write that lets those cursors continue as if replication had begun at their positions, and that reports the copies as
 * lost. Empty if no cursor names a deleted topic.
 */
export function afterRemoteDeletion(
  source: Layout,
  remote: RemoteTopicLayout,
  records: ReadonlyMap<number, CursorRecord>,
): ReadonlyMap<number, CursorRecord> {
  const cursors = cursorsIntoDeleted(source, remote, records);
  if (cursors.length === 0) return new Map();
  const changes = new Map(cursors.map(([segmentId, record]) => [segmentId, withoutCopies(record)]));
  const accepted = records.get(ACCEPTED_ID) ?? sessionRecord(0);
  const beganAtMs = Math.min(...Array.from(remote.segments.values(), ({ createdAtMs }) => createdAtMs));
  const atMs = Math.max(beganAtMs, (accepted.acceptedUpToMs ?? -1) + 1);
  return changes.set(ACCEPTED_ID, { ...accepted, losses: [{ certainty: 'certain', atMs, cause: DELETED_REMOTE }] });
}

function withoutCopies(record: CursorRecord): CursorRecord {
  const { lastCopies, floors, sealCheck, remoteCreatedAtMs, ...rest } = record;
  return rest.settled === undefined ? rest : { ...rest, incompleteUpTo: rest.settled };
}
