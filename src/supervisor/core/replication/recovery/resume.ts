/**
 * Decides what a process has to search for when it starts a source segment whose remote is read back. The search never depends
 * on what the remote retains, unless the stored cursors cannot show where earlier processes have sent.
 */
import { isLegacy, type Layout, type Segment } from '../../../../modules/layout/index.js';
import { recordOf } from '../cursor/cursor.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import { resetSessionOf } from '../cursor/reset.js';

/**
 * Tracks the lowest id of a source segment that was created after the cursors began. Older segments may have been replicated
 * before the cursors were removed, for example by a reset. The value is remembered, because pruned segments lose their cursors.
 */
export class FirstNewSegment {
  private known: number | undefined;
  private resetSession = 0;

  /**
   * Returns the id. Values from before the latest reset do not count. Of the others, the highest one of this topic counts. The
   * remaining records may belong to a deleted topic. They count only if there is no such value.
   */
  of(stored: ReadonlyMap<number, CursorRecord>, layout: Pick<Layout, 'nextSegmentId' | 'segments'>): number {
    if (resetSessionOf(stored) > this.resetSession) {
      this.resetSession = resetSessionOf(stored);
      this.known = undefined;
    }
    const records = new Map([...stored].filter(([, { session }]) => session >= this.resetSession));
    for (const segment of layout.segments.values()) {
      const id = isLegacy(segment) ? undefined : recordOf(segment, records)?.firstNewSegmentId;
      if (id !== undefined) this.known = Math.max(this.known ?? id, id);
    }
    if (this.known === undefined) {
      let lowest = layout.nextSegmentId;
      for (const { firstNewSegmentId: id = lowest } of records.values()) lowest = Math.min(lowest, id);
      this.known = lowest;
    }
    this.known = Math.min(this.known, layout.nextSegmentId);
    return this.known;
  }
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
