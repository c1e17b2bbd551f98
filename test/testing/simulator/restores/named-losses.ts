/** Finds the messages that a restore of the remote may lose without a report, because the manual names their case. */

import { hasReached, isAfter, type SourcePosition } from '../../../../src/modules/entry/index.js';
import { sourceWentBackAtMs } from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord } from '../../../../src/supervisor/ports/index.js';

/** A message of the source whose copy the restore has removed. */
export interface RemovedCopy {
  readonly number: number;
  readonly key: string | undefined;
  readonly segmentId: number;
  readonly position: SourcePosition;
}

export interface SourceRestore {
  readonly atMs: number;
  /** The number of the first message after the restore. */
  readonly next: number;
}

type Cursors = ReadonlyMap<number, CursorRecord>;

/**
 * The remote and its cursors go back to before the report of a restore of the source. Such a cursor has passed the
 * positions of these newer messages. If the source deletes them, no entry is left to show that.
 */
export function atReusedPositions(
  removed: readonly RemovedCopy[],
  restoredCursors: Cursors,
  sourceRestores: readonly SourceRestore[],
): readonly RemovedCopy[] {
  const reportedAtMs = sourceWentBackAtMs(restoredCursors) ?? Number.NEGATIVE_INFINITY;
  return removed.filter(({ number, segmentId, position }) => {
    const record = restoredCursors.get(segmentId);
    if (record === undefined || !hasReached(record.settled, position)) return false;
    return sourceRestores.some(({ atMs, next }) => atMs > reportedAtMs && number >= next);
  });
}

/**
 * A dedup window has these copies under a producer name that the cursor has dropped at a second restore of the source.
 * Only the missing copy of a later message would make the replicator send them again.
 */
export function underDroppedName(
  removed: readonly RemovedCopy[],
  cursors: Cursors,
  sourceRestores: readonly SourceRestore[],
): readonly RemovedCopy[] {
  const [first, ...others] = sourceRestores;
  const last = others.at(-1);
  if (first === undefined || last === undefined) return [];
  const between = removed.filter(({ number }) => number >= first.next && number < last.next);
  const newer = removed.filter(({ number }) => number >= last.next);
  return between.filter(({ key, segmentId, position }) => {
    const renamed = cursors.get(segmentId)?.renamed;
    if (renamed === undefined || !isAfter(position, renamed.after)) return false;
    return !newer.some((copy) => copy.segmentId === segmentId && copy.key === key);
  });
}

/** A chunked message that a replicator has given up. */
export interface GivenUp {
  readonly segmentId: number;
  /** The position of its first chunk. */
  readonly position: SourcePosition;
  /** The number of the first message that was written afterwards. */
  readonly next: number;
}

/**
 * A dedup window had stored these copies within a chunked message that was given up, and the remote had pruned their segment before
 * its restore. Only the existence of an heir then stands for them, and a pruning right after the restore removes that evidence.
 */
export function prunedWithinGivenUp(
  removed: readonly RemovedCopy[],
  givenUp: readonly GivenUp[],
  pruned: ReadonlySet<number>,
): readonly RemovedCopy[] {
  return removed.filter(({ number, segmentId, position }) => {
    const isAround = (one: GivenUp) =>
      one.segmentId === segmentId && hasReached(position, one.position) && number < one.next;
    return pruned.has(number) && givenUp.some(isAround);
  });
}
