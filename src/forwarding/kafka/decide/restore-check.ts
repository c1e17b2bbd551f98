/**
 * Finds a restored partition that has grown past its old end during an outage. The restored leader can have the same epoch as
 * the lost leader, so its positions show nothing. The timestamp of the last record that was read or stored does.
 */
import type { KafkaRecord } from '../types.js';
import type { BatchCodecs } from './batches.js';
import { committedIn } from './committed.js';
import { ANY_EPOCH, type PartitionLog } from './partition-log.js';

/** It has no bytes, because they would keep a whole response in memory. */
export type LastRecord = Pick<KafkaRecord, 'offset' | 'position' | 'timestampMs'>;

/** A missing record counts as `fine`, because Kafka deletes records. The result is `unknown` until the log has a response. */
export async function checkLastRecord(
  log: PartitionLog,
  last: LastRecord,
  partitionMaxBytes: number,
  codecs: BatchCodecs,
): Promise<'fine' | 'replaced' | 'unknown'> {
  const { offset, timestampMs } = last;
  // A timestamp in nanoseconds is rounded, and compaction can change the rounding.
  if (!Number.isSafeInteger(timestampMs)) return 'fine';
  const response = await log.fetch({ fetchOffset: offset, lastFetchedEpoch: ANY_EPOCH, partitionMaxBytes });
  if (response === undefined) return 'unknown';
  if (response === 'outOfRange') return 'fine';
  const committed = committedIn(response, { ...log.id, after: -1n, offset, maxBytes: 1 }, codecs);
  const found = committed === 'wentBack' ? undefined : committed.records[0];
  return found?.position === last.position && found.timestampMs !== timestampMs ? 'replaced' : 'fine';
}
