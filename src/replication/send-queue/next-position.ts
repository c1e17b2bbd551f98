/** The rule for the positions of a segment. */
import { checkPosition, type SourcePosition } from '../../modules/entry/index.js';
import { checkInteger } from '../../modules/errors.js';
import { checkBatchPosition } from './input.js';

/** The latest time of a `Date`. Multiplied by `ENTRIES_PER_MS`, it is still a valid entry id. */
const LATEST_MS = 8_640_000_000_000_000;
const ENTRIES_PER_MS = 1000n;
/** A prime, so that no regular pace of writes always gives the same step. */
const LONGEST_STEP = 97n;

/**
 * Returns the position for a new batch of a segment. It is always after `last`, the position of the segment's last batch. It is also after
 * the positions that a failover has lost, unless the clock is now behind the clock of an earlier write to the segment.
 *
 * Lock the segment first, then read `last` and the clock, and hold the lock until the commit. Keep `last` when you delete its batch.
 * Throws `invalidPosition` for an invalid `last`, and `invalidArgument` unless `nowMs` is a time in whole milliseconds.
 *
 * @example
 * ```ts
 * const first = nextPosition(undefined, 5000); // 5000:0
 * const second = nextPosition(first, 5000); // 5000:1
 * const third = nextPosition(second, 5007); // 5007:0
 * ```
 */
export function nextPosition(last: SourcePosition | undefined, nowMs: number): SourcePosition {
  const now = BigInt(checkInteger('nowMs', nowMs, 0, LATEST_MS));
  if (last === undefined) return { ledgerId: now, entryId: 0n };
  checkBatchPosition(last);
  const { ledgerId, entryId } = last;
  if (now > ledgerId) return { ledgerId: now, entryId: 0n };

  // Writes within one millisecond only count, because their clock can be the one that is ahead.
  const next = { ledgerId, entryId: now === ledgerId ? entryId + 1n : entryIdBehind(entryId, now) };
  checkPosition(next);
  return next;
}

/** After a write with a clock that was ahead, the ledger id stands still. A failover would set a mere count back. */
function entryIdBehind(last: bigint, now: bigint): bigint {
  const ofClock = now * ENTRIES_PER_MS;
  if (last < ofClock) return ofClock;
  if (last < ofClock + ENTRIES_PER_MS) return last + 1n;
  // The clock has been set back again. With equal steps, a new batch would get the very position of a lost one, and hide the failover.
  return last + 1n + (now % LONGEST_STEP);
}
