/** Finds restores in segments that the source has pruned, where only the notes and the cursors are left to compare. */

import { hasReached } from '../../../../modules/entry/index.js';
import type { Layout } from '../../../../modules/layout/index.js';
import { segmentFact } from '../../../../modules/layout/index.js';
import { recordOf } from '../cursor/cursor.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import { sessionRecord } from '../cursor/reset.js';
import { KEPT_PRUNED } from '../cursor/restores.js';
import { continuity } from './decision.js';
import { noteFact, noteOf, type SourceNotes } from './facts.js';

type Segments = Pick<Layout, 'segments'>;

/**
 * Of the cursors of pruned segments, returns those that have passed their notes. The source was then restored, and has pruned the
 * segment before a check could see that. Load the notes after the cursors.
 */
export function prunedAfterRestore(
  layout: Segments,
  records: ReadonlyMap<number, CursorRecord>,
  notes: SourceNotes,
): readonly (readonly [number, CursorRecord])[] {
  const mayBeSwept = Math.max(...layout.segments.keys()) + 1 - layout.segments.size > KEPT_PRUNED;
  return [...records].filter(([id, record]) => {
    if (record.noted === undefined || segmentFact(layout, id, record.createdAtMs ?? 0) !== 'pruned') return false;
    if (mayBeSwept && noteOf(notes, id, record.createdAtMs) === undefined) return false;
    const note = noteFact(notes, id, record);
    return continuity('lastRead', { segment: 'pruned', entry: 'deleted', note }).answer === 'wentBack';
  });
}

/** True if a segment has neither a cursor nor a parent. Only then can the cursors lack a pruned segment without another trace. */
export function hasOrphan(layout: Segments, records: ReadonlyMap<number, CursorRecord>): boolean {
  return [...layout.segments.values()].some(
    (one) =>
      one.createdAtEpoch > 0 &&
      !one.parentIds.some((id) => layout.segments.has(id)) &&
      recordOf(one, records) === undefined,
  );
}

/**
 * Returns the first pruned segment that has replicated entries of which the cursors know nothing, with an unfinished cursor for it.
 * The cursors were then restored. Undefined also if an unfinished cursor of an earlier segment stands for it. Load the cursors after
 * the notes.
 */
export function forgottenSegment(
  layout: Segments,
  records: ReadonlyMap<number, CursorRecord>,
  notes: SourceNotes,
): readonly [number, CursorRecord] | undefined {
  if (!hasOrphan(layout, records)) return undefined;
  const lastId = Math.max(...layout.segments.keys());
  const pruned = [...records].filter(([id]) => id < lastId && !layout.segments.has(id));
  const ownOf = ({ segmentId, createdAtMs }: SourceNotes[number]) =>
    pruned.find(([id, record]) => id === segmentId && (record.createdAtMs ?? 0) === createdAtMs)?.[1];
  const isKnown = (note: SourceNotes[number]) => {
    if (pruned.some(([id, { drained }]) => !drained && id < note.segmentId)) return true;
    const own = ownOf(note);
    // A drained segment can have had more entries, if a restore of the source has undone its seal.
    if (own !== undefined) return !own.drained || isRestReported(own) || hasReached(own.settled, note.last);
    // The cursor of a later segment is enough, because those of the oldest pruned segments are removed.
    return pruned.some(([, { createdAtMs = 0 }]) => createdAtMs > note.createdAtMs);
  };
  const [note] = notes
    .filter((one) => one.first && one.segmentId < lastId && !layout.segments.has(one.segmentId) && !isKnown(one))
    .sort((a, b) => a.segmentId - b.segmentId);
  if (note === undefined) return undefined;
  const session = Math.max(1, ...Array.from(records.values(), (one) => one.session));
  const record = ownOf(note) ?? { ...sessionRecord(session), createdAtMs: note.createdAtMs };
  return [note.segmentId, { ...record, session, drained: false }];
}

/** A loss before the position of a cursor says nothing about the entries after it. */
function isRestReported({ losses = [], settled }: CursorRecord): boolean {
  return losses.some(({ from }) => hasReached(from, settled));
}
