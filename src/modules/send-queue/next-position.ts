/** The rule for the positions of a segment. */
import { checkPosition, type SourcePosition } from '../entry/index.js';
import { checkInteger } from '../errors.js';
import { ownPosition } from './input.js';

/** The latest time of a `Date`. Multiplied by `ENTRIES_PER_MS`, it is still a valid entry id. */
const LATEST_MS = 8_640_000_000_000_000;
const ENTRIES_PER_MS = 1000n;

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
  const { ledgerId, entryId } = ownPosition(last);
  if (now > ledgerId) return { ledgerId: now, entryId: 0n };

  // After a write with a clock that was ahead, the ledger id stands still. A failover would set a mere count back, so the entry id
  // follows the clock meanwhile. Writes within one millisecond only count, because their clock can be the one that is ahead.
  const least = now < ledgerId ? now * ENTRIES_PER_MS : 0n;
  const next = { ledgerId, entryId: entryId < least ? least : entryId + 1n };
  checkPosition(next);
  return next;
}
