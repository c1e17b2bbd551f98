/** Decides whether a direction is up to date, from the figures of its segments. */
import type { DirectionLag } from './types.js';

/** A direction is behind if an entry has waited for longer than this, in milliseconds. */
export const BEHIND_MS = 15_000;

/** Older evidence says nothing about the present, even if it shows no backlog. An idle topic is asked more often than this. */
const EVIDENCE_MS = 7 * 60_000;

export interface SegmentLag {
  readonly segmentId: number;
  readonly state?: string;
  readonly waitingFor?: { readonly for: string };
  /** Absent if the source has not answered when it was last asked. */
  readonly backlog?: number | undefined;
  readonly backlogFailure?: string | undefined;
  readonly lagMs?: number | undefined;
  readonly completeBeforeMs?: number | undefined;
}

/**
 * Returns undefined if other processes measure all segments. The lag is unknown without a segment that can have entries, because
 * every topic has one. `isCurrent` is false if the list of segments may be outdated.
 */
export function lagOfSegments(
  { topic, from, to }: Pick<DirectionLag, 'topic' | 'from' | 'to'>,
  segments: readonly SegmentLag[],
  isCurrent: boolean,
  nowMs: number,
): DirectionLag | undefined {
  const isElsewhere = ({ waitingFor, lagMs }: SegmentLag) => waitingFor?.for === 'claim' && lagMs === undefined;
  const live = segments.filter(({ state }) => state !== 'drained');
  const own = live.filter((segment) => !isElsewhere(segment));
  if (own.length === 0 && live.length > 0) return undefined;
  const isKnown = own.length > 0 && own.every(({ backlog, lagMs }) => backlog !== undefined && lagMs !== undefined);
  const lagMs = own.reduce((most, { lagMs = 0 }) => Math.max(most, lagMs), 0);
  const completeBeforeMs = Math.min(...own.map((one) => one.completeBeforeMs ?? Number.NEGATIVE_INFINITY));
  // Entries of unknown age wait until the first backlog that was measured is replicated.
  const isComplete = Number.isFinite(completeBeforeMs);
  const hasEvidence = nowMs - completeBeforeMs <= EVIDENCE_MS;
  const isStuck = segments.some(({ backlog, backlogFailure }) => backlog && backlogFailure !== undefined);
  const isProven = isKnown && isComplete && hasEvidence && isCurrent && !isStuck;
  return {
    topic,
    from,
    to,
    state: lagMs > BEHIND_MS ? 'behind' : isProven ? 'upToDate' : 'unknown',
    ...(isKnown || lagMs > 0 ? { lagMs } : {}),
    ...(isKnown ? { backlog: own.reduce((sum, { backlog = 0 }) => sum + backlog, 0) } : {}),
    ...(isComplete ? { completeBeforeMs } : {}),
    elsewhere: live.filter(isElsewhere).map(({ segmentId }) => segmentId),
  };
}
