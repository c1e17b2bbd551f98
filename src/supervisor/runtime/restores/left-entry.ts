/** Leaves an entry unacknowledged when a process stops, and checks at the next start whether the source still has it. */

import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import { orUndefined, within } from '../../../platform/index.js';
import { isStillLeft, leftEntryOf, withLeftEntry } from '../../core/replication/index.js';
import type { Clock, CursorRecord, CursorStore } from '../../ports/index.js';
import type { Source } from '../source.js';

/** A cluster that does not answer delays a stop by at most this time, in milliseconds. */
const LEAVE_MS = 2_000;

interface FoundSubscription {
  /** The position of the subscription. It may be absent if the subscription is before the cursor. */
  readonly acknowledged?: SourcePosition | undefined;
  /** The source has deleted the left entry, and all entries up to this position. */
  readonly clearedUpTo?: SourcePosition | undefined;
}

/** Call this before the first acknowledgement of a segment. */
export async function subscriptionAtStart(
  source: Source,
  segmentId: number,
  record: CursorRecord,
): Promise<FoundSubscription> {
  const left = leftEntryOf(record);
  if (left !== undefined && (await source.leftEntries?.isUnacknowledged(segmentId, left))) return {};
  const [acknowledged, deletedUpTo] = await Promise.all([
    // A cursor that has gone back shows only if the position is exact.
    source.acknowledged(segmentId, { isStart: record.settled !== undefined }),
    left && source.retention.deletedUpTo(segmentId),
  ]);
  if (left === undefined || !hasReached(deletedUpTo, left)) return { acknowledged };
  const isCleared = isStillLeft(segmentId, record, (await source.notes?.load()) ?? []);
  return { acknowledged, clearedUpTo: isCleared ? deletedUpTo : undefined };
}

/** `record` is the stored cursor. Never rejects, because a stop must not fail for this. */
export async function leaveEntry(
  { source, cursors, clock }: { readonly source: Source; readonly cursors: CursorStore; readonly clock: Clock },
  segmentId: number,
  record: CursorRecord,
): Promise<void> {
  const { settled } = record;
  if (settled === undefined) return;
  const leave = async (signal: AbortSignal) => {
    const isLeft = await source.leftEntries?.leave(segmentId, settled);
    if (!isLeft || signal.aborted) return;
    const marked = withLeftEntry(record);
    await Promise.all([source.notes?.write(segmentId, marked, record), cursors.write(new Map([[segmentId, marked]]))]);
  };
  await orUndefined(() => within(clock, LEAVE_MS, leave));
}
