/** Decides from the records of a pair which work needs a loop, and when work is due. */
import type { Layout } from '../../send-queue/index.js';
import { checkDueMs, isPlain, lookDueMs, type SegmentRecord } from '../../send-queue/internal.js';

/** A turn without a loop reads its segments one after the other. */
const MAX_SEGMENTS = 8;
const NEVER = Number.POSITIVE_INFINITY;

/** True if no segment has an ancestor, so that the first comparison needs no loop. */
export function isFirstLayout({ segments }: Layout): boolean {
  const isFirst = segments.values().every(({ state, createdAtEpoch }) => state === 'active' && createdAtEpoch === 0);
  return isFirst && segments.size <= MAX_SEGMENTS;
}

/** True if the next turn must load the progress, and compare it with the peer. */
export function isUncompared([first]: readonly SegmentRecord[]): boolean {
  return first === undefined || first.isAssumed === true;
}

/** The segments to read for the announced writes, or undefined if those need a loop. Without ids, each segment can have a write. */
export function recordsToSend(
  records: readonly SegmentRecord[],
  segmentIds: ReadonlySet<number> | undefined,
): SegmentRecord[] | undefined {
  const active = records.filter(({ state }) => state !== 'drained');
  const named = active.filter(({ segment }) => segmentIds?.has(segment.segmentId) ?? true);
  // A write to another segment shows a new layout.
  const isKnown = segmentIds === undefined || named.length === segmentIds.size;
  return isKnown && named.length <= MAX_SEGMENTS && active.every(isPlain) ? named : undefined;
}

/** When a pair without a loop needs a loop, a check of the peer, and a look at its topic. They are times of the ticks. */
export type DueTimes = Record<'loop' | 'check' | 'look', number>;

export function dueTimesOf(records: readonly SegmentRecord[], lagMs: number): DueTimes {
  const due = { loop: NEVER, check: NEVER, look: NEVER };
  for (const record of records) {
    if (record.state === 'starting' || record.state === 'waiting') continue;
    const releaser = isPlain(record) ? 'check' : 'loop';
    due[releaser] = Math.min(due[releaser], checkDueMs(record, lagMs));
    due.loop = Math.min(due.loop, record.troubles?.blockage?.retryAtMs ?? NEVER);
    due.look = Math.min(due.look, lookDueMs(record, lagMs));
  }
  return due;
}
