/**
 * Judges whether compaction may have removed a tombstone that the destination needs. Kafka keeps no trace of a removed record
 * but the gap in its offsets, so the result is a suspicion, and stops nothing.
 */
import type { PartitionLog } from './partition-log.js';

export interface Gap {
  /** Compaction has removed an unread record at this offset, or later in the batch that begins there. */
  readonly offset: bigint;
  /** The timestamp of an earlier record that this process has read. Compaction may have removed that record since. */
  readonly earlierTimeMs: number | undefined;
}

export interface GapFacts extends Gap {
  /** As in `FirstTimes`. */
  readonly beganMs: number;
  readonly deleteRetentionMs: number;
  readonly nowMs: number;
}

export async function mayLackTombstones(log: Pick<PartitionLog, 'offsetAt'>, gap: GapFacts): Promise<boolean> {
  const keptSinceMs = gap.nowMs - gap.deleteRetentionMs;
  // Each tombstone that is gone was sent before the copy began, so the copy has not stored the value that it deleted.
  if (gap.beganMs >= keptSinceMs) return false;
  // A record that comes after a recent record is recent too.
  if (gap.earlierTimeMs !== undefined && gap.earlierTimeMs >= keptSinceMs) return false;
  const firstRecent = await log.offsetAt(keptSinceMs);
  return firstRecent === undefined || gap.offset < firstRecent;
}

export function tombstonesText({ offset, deleteRetentionMs }: GapFacts): string {
  return (
    `compaction has removed unread records from offset ${offset} on, which may be older than delete.retention.ms ` +
    `(taken as ${deleteRetentionMs}). If they had tombstones, the destination keeps deleted keys. The copy goes on. ` +
    'If the destination has one row for each key, refill it'
  );
}
