/** The segments or partitions of a topic, as the clients of applications see them. */
import { type Disk, partitionNames, segmentName } from '../broker/disk.js';
import { bucketHashOf, segmentHashOf } from '../broker/entries.js';

export interface Part {
  /** The name of the topic that stores it. */
  readonly name: string;
  readonly id: number;
  readonly parentIds: readonly number[];
  /** True if a producer sends this key here. */
  takes(key: string): boolean;
  /** Absent for a partition, whose batches mix all keys. */
  bucketOf?(key: string): number;
}

/** The default hash of Pulsar's Java client for classic topics. */
const javaHashOf = (key: string) =>
  [...key].reduce((hash, one) => (31 * hash + one.charCodeAt(0)) | 0, 0) & 0x7fff_ffff;

export function partsIn(disk: Disk, topic: string): Part[] {
  const layout = disk.scalables.get(topic);
  if (layout === undefined) {
    const names = partitionNames(disk, topic);
    return names.map((name, id) => ({
      name,
      id,
      parentIds: [],
      takes: (key) => javaHashOf(key) % names.length === id,
    }));
  }
  return [...layout.segments.values()].map((segment) => {
    const { segmentId: id, parentIds, state, hashRange, entryBucketSplits } = segment;
    return {
      ...{ name: segmentName(topic, segment), id, parentIds },
      takes: (key) =>
        state === 'ACTIVE' && hashRange.start <= segmentHashOf(key) && segmentHashOf(key) <= hashRange.end,
      bucketOf: (key) => entryBucketSplits.filter((split) => split <= bucketHashOf(key)).length,
    };
  });
}
