/** Decides how far the backlog of one locked segment has to be read. */
import { hasReached, isAfter, type SourcePosition } from '../../../modules/entry/index.js';

export interface BacklogTarget {
  /** The number of unacknowledged entries before the read. It may include markers, which are never delivered. */
  readonly backlog: number;
  /** The last entry of the segment. Undefined if the broker names none. */
  readonly end: SourcePosition | undefined;
  /** The caller needs no entry after this position. */
  readonly upTo: SourcePosition | undefined;
}

export interface BacklogProgress {
  /** The last delivered entry. */
  readonly at: SourcePosition | undefined;
  /** The number of delivered entries. */
  readonly count: number;
  /** True if the last wait has brought no entry. */
  readonly isSilent: boolean;
}

/** `needsRecount`: the broker seems to have finished with fewer entries than expected, so only its current count can tell. */
export type BacklogVerdict = 'reachedUpTo' | 'continues' | 'complete' | 'needsRecount';

export function hasNothingToRead(
  { backlog, end, upTo }: BacklogTarget,
  markDelete: SourcePosition | undefined,
): boolean {
  if (backlog === 0 && end !== undefined && hasReached(markDelete, end)) return true;
  return upTo !== undefined && hasReached(markDelete, upTo);
}

export function judgeBacklogRead(
  { backlog, end, upTo }: BacklogTarget,
  { at, count, isSilent }: BacklogProgress,
): BacklogVerdict {
  if (upTo !== undefined && hasReached(at, upTo)) return 'reachedUpTo';
  // A count is not trusted alone: the broker must also have delivered its last entry, or have fallen silent.
  const expectsMore = end === undefined ? count < backlog : isAfter(end, at);
  if (expectsMore && !isSilent) return 'continues';
  return count >= backlog ? 'complete' : 'needsRecount';
}
