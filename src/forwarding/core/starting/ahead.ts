/** Finds a log that has lost its end. */
import type { Shard } from '../running/shard.js';
import { askLastPosition } from '../status/last-position.js';
import type { Stop } from './stops.js';

/**
 * Returns a stop if the log ends before a position that the destination has. This stop counts at once: the log may grow back, and its
 * new records would then be taken for duplicates.
 */
export async function findAhead<Item, Whole extends Iterable<Item>>(
  { run, source, progress }: Shard<Item, Whole>,
  has: bigint,
): Promise<Stop | undefined> {
  const last = await askLastPosition(run, source.log, progress);
  return last !== undefined && last < has ? { type: 'ahead', has } : undefined;
}
