/**
 * Decides what a process has to search for when it starts a source segment whose remote is read back. The search never depends
 * on what the remote retains, unless the stored cursors cannot show where earlier processes have sent.
 */
import { isLegacy, type Layout, type Segment } from '../layout/index.js';
import { recordOf } from './cursor.js';
import type { CursorRecord } from './cursor-record.js';

/**
 * Returns the lowest id of a source segment that was created after the cursors began. Older segments may have been replicated
 * before the cursors were removed, for example by a reset. `known` is an earlier result of this function.
 *
 * A process that has missed a reset still writes the value from before it, so the highest value of this topic counts. The other
 * records may belong to a deleted topic. They count only if there is no such value.
 */
export function firstNewSegmentId(
  records: ReadonlyMap<number, CursorRecord>,
  layout: Pick<Layout, 'nextSegmentId' | 'segments'>,
  known: number | undefined,
): number {
  let highest = known;
  for (const segment of layout.segments.values()) {
    const id = isLegacy(segment) ? undefined : recordOf(segment, records)?.firstNewSegmentId;
    if (id !== undefined) highest = Math.max(highest ?? id, id);
  }
  if (highest !== undefined) return Math.min(highest, layout.nextSegmentId);
  let lowest = layout.nextSegmentId;
  for (const { firstNewSegmentId: id = lowest } of records.values()) lowest = Math.min(lowest, id);
  return lowest;
}

export interface Resumption {
  /** True if the record was read from the cursor store; false if the segment has no stored cursor. */
  readonly isStored: boolean;
  /** False if an earlier process can send without leaving a checkpoint that this process has seen. */
  readonly isTrusted: boolean;
  readonly firstNewSegmentId: number;
}

/** Returns the record with which a process starts. If `readBack` is set, only segments with a checkpoint are searched. */
export function resumedRecord(
  { segmentId }: Segment,
  { readBack, ...record }: CursorRecord,
  { isStored, isTrusted, firstNewSegmentId }: Resumption,
): CursorRecord {
  const isComplete = isTrusted && (isStored ? readBack !== undefined : segmentId >= firstNewSegmentId);
  if (!isComplete) return { ...record, firstNewSegmentId };
  const complete = { ...record, firstNewSegmentId, readBack: 'checkpoints' } as const;
  // The creation times stay, because they show whether the remote topic was created again.
  return readBack === 'nothing' ? { ...complete, checkpoints: new Map() } : complete;
}
