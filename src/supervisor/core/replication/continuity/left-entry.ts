/**
 * A cleared subscription ends where an idle one does. So a process that stops leaves the last settled entry unacknowledged. The
 * source then keeps its ledger until something else moves the subscription.
 */

import { hasReached, isSameEntry, type SourcePosition } from '../../../../modules/entry/index.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import type { SourceNotes } from './facts.js';

/** The position of the left entry, unless a restore has moved the cursor since. */
export function leftEntryOf({ leftEntry, settled, drained }: CursorRecord): SourcePosition | undefined {
  return leftEntry && settled && !drained && isSameEntry(leftEntry, settled) ? settled : undefined;
}

/** True if the latest note of a segment says that an entry is left. */
export function isNotedAsLeft(notes: SourceNotes, segmentId: number, createdAtMs: number | undefined): boolean {
  const own = notes.filter((note) => note.segmentId === segmentId && note.createdAtMs === createdAtMs);
  return own.sort((a, b) => (b.session ?? 0) - (a.session ?? 0))[0]?.isLeft === true;
}

/** The cursor and the note must agree, because a restore of either cluster can bring back the mark of an acknowledged entry. */
export function isStillLeft(segmentId: number, record: CursorRecord, notes: SourceNotes): boolean {
  return leftEntryOf(record) !== undefined && isNotedAsLeft(notes, segmentId, record.createdAtMs);
}

/** Marks the last settled entry of a record as left. */
export function withLeftEntry(record: CursorRecord): CursorRecord {
  return record.settled === undefined ? record : { ...record, leftEntry: record.settled };
}

/**
 * `clearedUpTo` is the end of the range that the source has deleted together with the left entry. A record keeps its mark until it
 * has passed that range, so that the mark outlasts a restart before the report. Without such a range, the mark is removed.
 */
export function withOpenClearing(record: CursorRecord, clearedUpTo: SourcePosition | undefined): CursorRecord {
  const { settled, emptyUpTo, drained } = record;
  const isOpen = clearedUpTo && !drained && !hasReached(settled, clearedUpTo) && !hasReached(emptyUpTo, clearedUpTo);
  if (isOpen) return withLeftEntry(record);
  if (record.leftEntry === undefined) return record;
  const { leftEntry: _, ...rest } = record;
  return rest;
}
