/** Says how far a segment is replicated, and what it waits for. */
import type { Lane } from '../lanes/lane.js';
import type { EntryRecord, Hold } from './entry-record.js';
import type { Reading } from './reading.js';
import type { SegmentReport, SegmentWait } from './segment-events.js';
import type { SegmentState } from './segment-state.js';

/** `waitingFor` is what the planner waits for. */
export function reportOf(
  state: SegmentState,
  lanes: Iterable<Lane>,
  reading: Reading,
  waitingFor: SegmentWait,
): SegmentReport {
  const { window, cursor } = state;
  const first = firstHeld(state);
  const hold = first?.held ?? (first && state.retried.get(first));
  const unsettledSinceMs = window.size === 0 ? undefined : window.at(window.start).entry?.publishedAtMs;
  return {
    segmentId: state.start.source.segmentId,
    state: state.phase === 'stopping' ? 'running' : state.phase === 'failed' ? 'stopped' : state.phase,
    waitingFor: reportedWait(state, reading, waitingFor, hold),
    ...(cursor.settled === undefined ? {} : { settled: cursor.settled }),
    unsettledEntries: window.unsettledEntries,
    unsettledBytes: window.unsettledBytes,
    spanEntries: window.size,
    ...(unsettledSinceMs === undefined ? {} : { unsettledSinceMs }),
    ...(first === undefined || hold === undefined
      ? {}
      : { held: { position: first.position, reason: hold.reason, message: hold.message } }),
    lanes: Array.from(lanes, (lane) => lane.report()),
    ...(cursor.losses === undefined ? {} : { losses: cursor.losses }),
    ...(state.expiredAtMs === undefined ? {} : { expiredAtMs: state.expiredAtMs }),
    ...(state.keyOutsideRangeAtMs === undefined ? {} : { keyOutsideRangeAtMs: state.keyOutsideRangeAtMs }),
  };
}

function firstHeld(state: SegmentState): EntryRecord | undefined {
  let first: EntryRecord | undefined;
  for (const record of state.allHeld()) if (first === undefined || record.index < first.index) first = record;
  return first;
}

function reportedWait(
  state: SegmentState,
  reading: Reading,
  waitingFor: SegmentWait,
  hold: Hold | undefined,
): SegmentWait {
  if (state.phase === 'drained' || state.phase === 'stopped') return { for: 'nothing' };
  if (state.phase === 'waiting') return { for: 'parents' };
  if (state.stopReason !== undefined) return { for: 'operator', ...state.stopReason };
  if (state.isPaused) return { for: 'operator', reason: 'paused', message: 'paused by an operator' };
  if (hold !== undefined && state.retried.size > 0) return { for: 'operator', reason: 'held', message: hold.message };
  if (waitingFor.for !== 'entries') return waitingFor;
  if (reading.retryReason !== undefined) return { for: 'source', reason: reading.retryReason };
  return state.cursor.isWriting && reading.ended ? { for: 'cursor' } : waitingFor;
}
