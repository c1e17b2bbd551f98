/** Divides a numbered batch into offers. */
import type { BatchOffer, SourceBatch } from '../contract/batch.js';
import type { HashOf } from '../contract/destination.js';
import { divide } from '../placing/divide.js';
import type { Target, Targets } from '../placing/targets.js';

/** Returns one offer for each segment that gets records of a numbered batch. */
export function offersOf<Item, Whole extends Iterable<Item>>(
  batch: SourceBatch<Item, Whole | readonly Item[]>,
  targets: Targets,
  hashOf: HashOf<Item>,
): BatchOffer<Item, Whole>[] {
  const { source, position } = batch;
  const { segments, partitions } = targets;
  // A store with ranges would take numbers of partitions for hashes.
  const sourceRange = partitions === undefined && batch.sourcePartitions !== undefined ? undefined : batch.sourceRange;
  return divide(batch, batch.records, targets, hashOf).map(([index, records]) => {
    const { segmentId, range } = segments[index] as Target;
    return { source, position, sourceRange, segmentId, range, partitions, records };
  });
}
