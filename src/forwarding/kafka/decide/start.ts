/** Finds the name of a partition's source, and where it begins if the destination does not know that name. */
import type { Settings } from './options.js';
import type { PartitionLog } from './partition-log.js';
import { positionAt, sourceOf } from './positions.js';

export interface Start {
  readonly source: string;
  /** Deleted records after a position stop the partition. With `earliest`, they are only reported. */
  readonly after: bigint | 'earliest';
}

export type StartSettings = Pick<Settings, 'fromTimeMs' | 'fromOffsets' | 'restartAt'>;

export async function startOf(
  log: PartitionLog,
  { fromTimeMs, fromOffsets, restartAt }: StartSettings,
): Promise<Start> {
  const restart = restartAt.get(sourceOf(log.id));
  const offset =
    restart ?? (fromTimeMs === undefined ? fromOffsets.get(log.id.partition) : await offsetAt(log, fromTimeMs));
  return {
    source: sourceOf(log.id, restart),
    after: offset === undefined ? 'earliest' : await positionBefore(log, offset),
  };
}

/** Returns undefined for the start of the log, because deleted records may then have been after that time too. */
async function offsetAt(log: PartitionLog, timeMs: number): Promise<bigint | undefined> {
  // The end comes first. Otherwise a record that arrives between the two lookups would be skipped.
  const end = await log.end();
  const offset = (await log.offsetAt(timeMs)) ?? end.offset;
  return offset > (await log.startOffset()) ? offset : undefined;
}

/**
 * Searches for the epoch of the record before the offset, which is the lowest epoch that reaches the offset. With an earlier epoch,
 * the leader would report a divergence, and the read would go back to the end of that epoch.
 */
export async function positionBefore(log: PartitionLog, offset: bigint): Promise<bigint> {
  let lowest = 0;
  let highest = (await log.end()).epoch;
  while (lowest < highest) {
    const middle = Math.floor((lowest + highest) / 2);
    if ((await log.endOfEpoch(middle)) >= offset) highest = middle;
    else lowest = middle + 1;
  }
  return positionAt(lowest, offset - 1n);
}
