/**
 * The invariants of checkpoints. Together they say that a search from the stored checkpoints finds every copy of an entry after the
 * stored cursor, so that no successor doubles one. A broken invariant throws, which ends the segment before it sends or writes.
 *
 * 1. A checkpoint never moves backwards, because the remote may have deleted the entries before it.
 * 2. Every copy before a checkpoint belongs to an entry that the cursor has passed.
 * 3. While the checkpoints are complete, a lane sends only if its checkpoint is stored. So a remote segment without a checkpoint
 *    has no copy of an unsettled entry, and is not searched.
 * 4. An unused remote segment has no copy of an unsettled entry, and this process sends there only after another cursor write.
 */

import { hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import { show } from '../../../../modules/errors.js';
import type { Checkpoints } from '../cursor/cursor.js';
import { isSearched } from '../cursor/restores.js';

/** Invariant 1, for two records of one process. */
export function assertForward(before: ReadonlyMap<number, SourcePosition>, { checkpoints }: Checkpoints): void {
  for (const [segmentId, at] of checkpoints) {
    const earlier = before.get(segmentId);
    if (!hasReached(at, earlier)) broken(segmentId, `would move back from ${show(earlier)} to ${show(at)}`);
  }
}

/** Invariant 2. `copy` is the place of a copy whose entry the cursor has not passed. */
export function assertBefore({ checkpoints }: Checkpoints, segmentId: number, copy: SourcePosition | undefined): void {
  if (copy !== undefined && hasReached(checkpoints.get(segmentId), copy)) {
    broken(segmentId, `would pass the copy at ${show(copy)} before the cursor has passed its entry`);
  }
}

/** Invariants 3 and 4: a successor that loads the record searches a segment to which this process sends. */
export function assertSearched(record: Checkpoints, segmentId: number): void {
  if (!isSearched(record, segmentId)) broken(segmentId, 'is not stored, although a lane sends there');
}

function broken(segmentId: number, what: string): never {
  throw new Error(`the checkpoint in remote segment ${segmentId} ${what}`);
}
