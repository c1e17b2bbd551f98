/** Positions, names and hashes. Destinations store all three, so none of them may ever change. */
import { hashKey } from '../../core/index.js';
import type { KafkaRecord } from '../types.js';

/** An unclean election reuses offsets, but under a higher leader epoch. So these positions still rise. */
export function positionAt(epoch: number, offset: bigint): bigint {
  return (BigInt(epoch) << 64n) + offset;
}

export function offsetOf(position: bigint): bigint {
  return BigInt.asIntN(64, position);
}

/** The offset can be -1, before the first record. */
export function epochOf(position: bigint): number {
  return Number((position + 1n) >> 64n);
}

export interface PartitionId {
  readonly topicId: string;
  readonly partition: number;
}

export function sourceOf({ topicId, partition }: PartitionId, restartedAt?: bigint): string {
  return `${topicId}/${partition}${restartedAt === undefined ? '' : `@${restartedAt}`}`;
}

/** The source under which a process with this `restartAt` copies the partition. */
export function currentSourceOf(id: PartitionId, restartAt: ReadonlyMap<string, bigint>): string {
  return sourceOf(id, restartAt.get(sourceOf(id)));
}

/** Returns undefined for a source that is not a partition of Kafka. */
export function parseSource(source: string): PartitionId | undefined {
  const [, topicId, partition] = /^([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\/(\d+)(?:@\d+)?$/.exec(source) ?? [];
  return topicId === undefined ? undefined : { topicId, partition: Number(partition) };
}

export function hashOf({ key, partition }: Pick<KafkaRecord, 'key' | 'partition'>): number {
  return hashKey(key ?? `${partition}`) >>> 16;
}
