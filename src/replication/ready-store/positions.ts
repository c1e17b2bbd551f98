/**
 * In the database, a position is one number: the microseconds since 1970 by the clock of the database, or the position before it plus 1 if
 * that is more. Its ledger id is the milliseconds, as with `nextPosition`. A position that returns after a failover has another life.
 */
import { checkPosition } from '../../modules/entry/index.js';
import type { SourcePosition } from '../index.js';

export const PER_MS = 1_000;
export const BEFORE_ALL = -1;
export const AFTER_ALL = Number.MAX_SAFE_INTEGER;

const ENTRY_IDS = Array.from({ length: PER_MS }, (_, entryId) => BigInt(entryId));

/** The highest number whose position is not after this one. */
export function numberOf(position: SourcePosition | undefined): number {
  if (position === undefined) return BEFORE_ALL;
  checkPosition(position);
  const entryId = Math.min(Number(position.entryId), PER_MS - 1);
  return Math.min(Number(position.ledgerId) * PER_MS + entryId, AFTER_ALL);
}

export function positionOf(number: number): SourcePosition {
  return { ledgerId: BigInt(timeOf(number)), entryId: ENTRY_IDS[number % PER_MS] ?? 0n };
}

export function timeOf(number: number): number {
  return (number - (number % PER_MS)) / PER_MS;
}
