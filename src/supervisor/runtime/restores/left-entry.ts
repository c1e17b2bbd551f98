/** Leaves an entry unacknowledged when a process stops, and checks at the next start whether the source still has it. */

import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import { orUndefined, within } from '../../../platform/index.js';
import { isStillLeft, withLeftEntry } from '../../core/replication/index.js';
import type { Clock, CursorRecord, CursorStore } from '../../ports/index.js';
import type { Source } from '../source.js';

/** A cluster that does not answer delays a stop by at most this time, in milliseconds. */
const LEAVE_MS = 2_000;

/**
 * Returns the position up to which the source has deleted its entries, if the left entry is among them. Call this before the first
 * acknowledgement.
 */
export async function clearedUpTo(
  source: Source,
  segmentId: number,
  record: CursorRecord,
): Promise<SourcePosition | undefined> {
  if (record.leftEntry === undefined) return undefined;
  const deletedUpTo = await source.retention.deletedUpTo(segmentId);
  if (!hasReached(deletedUpTo, record.leftEntry)) return undefined;
  return isStillLeft(segmentId, record, (await source.notes?.load()) ?? []) ? deletedUpTo : undefined;
}

/** `record` is the stored cursor, and `acknowledged` its acknowledgement. Never rejects, because a stop must not fail for this. */
export async function leaveEntry(
  { source, cursors, clock }: { readonly source: Source; readonly cursors: CursorStore; readonly clock: Clock },
  segmentId: number,
  record: CursorRecord,
  acknowledged: Promise<void> | undefined,
): Promise<void> {
  const { settled } = record;
  if (settled === undefined) return;
  const leave = async (signal: AbortSignal) => {
    await acknowledged;
    const isLeft = !signal.aborted && (await source.leaveEntry?.(segmentId, settled));
    if (!isLeft || signal.aborted) return;
    const marked = withLeftEntry(record);
    await Promise.all([source.notes?.write(segmentId, marked, record), cursors.write(new Map([[segmentId, marked]]))]);
  };
  await orUndefined(() => within(clock, LEAVE_MS, leave));
}
