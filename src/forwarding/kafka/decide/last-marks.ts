/**
 * A destination remembers the timestamp of each partition's last record in a mark, so that a new process can look for a restore.
 * The names and the positions of these marks may never change.
 */
import type { Positions } from './identity.js';
import { offsetOf } from './positions.js';
import type { LastRecord } from './restore-check.js';

/** A position can only rise, so the position of the record comes first. The rest has room for each safe integer. */
const TIME_BITS = 54n;
const TIME_ZERO = 2n ** 53n;

export function lastMarkName(source: string): string {
  return `kafka:/last/${source}`;
}

/** Undefined for a timestamp that cannot be compared. */
export function lastMarkOf({ position, timestampMs }: LastRecord): bigint | undefined {
  return Number.isSafeInteger(timestampMs) ? (position << TIME_BITS) + TIME_ZERO + BigInt(timestampMs) : undefined;
}

/** `found` has the mark and the window of the source. A mark counts only while the destination still has its record. */
export function lastRecordIn(found: Positions, source: string): LastRecord | undefined {
  const [mark, stored] = [found.get(lastMarkName(source)), found.get(source)];
  if (mark === undefined || stored === undefined || mark < 0n) return undefined;
  const position = mark >> TIME_BITS;
  if (position > stored) return undefined;
  const timestampMs = Number(mark - (position << TIME_BITS) - TIME_ZERO);
  return { offset: offsetOf(position), position, timestampMs };
}
