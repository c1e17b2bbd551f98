/** Layouts and a reference implementation of the partitioners, for tests of moves. */

import { partitionerOf, type RemoteLayout, type SourceSegment } from '../../src/modules/fit-checks/internal.js';
import { createLayout, type Layout } from '../../src/modules/layout/index.js';
import { FULL_RANGE, hashKey, type PartitionHash } from '../../src/modules/ring/index.js';
import { classicRemote, type Keys } from './rebatch.js';

export function classicLayout(partitions: number): Layout {
  const { active } = classicRemote(partitions);
  const segments = new Map(active.map((segment) => [segment.segmentId, segment]));
  return { ...createLayout({ segments: 1, nowMs: 0 }), epoch: partitions, nextSegmentId: partitions, segments, active };
}

export function partition(segmentId: number): SourceSegment {
  return { segmentId, range: FULL_RANGE, legacy: true };
}

/** The classic destination of a move from a topic with `from` partitions, or from a scalable one. */
export function destinationOf(from: number | 'scalable', partitions: number, hash?: PartitionHash): RemoteLayout {
  const source = from === 'scalable' ? createLayout({ segments: 1, nowMs: 0 }) : classicRemote(from);
  const remote = classicRemote(partitions);
  return { ...remote, partitioner: partitionerOf(source, remote, { hash }) };
}

/** The partition that a producer chooses; undefined if it takes the message for one without a key. */
export function chosenPartition(keys: Keys, hash: PartitionHash, partitions: number): number | undefined {
  const { partitionKey, orderingKey } = keys;
  const key = hash === 'go' ? [orderingKey, partitionKey].find((one) => (one?.length ?? 0) > 0) : partitionKey;
  if (key === undefined) return undefined;
  if (hash === 'murmur3') return (hashKey(key) % 2 ** 31) % partitions;
  const bytes = Buffer.from(key);
  const units =
    hash === 'go'
      ? [...bytes]
      : bytes
          .toString()
          .split('')
          .map((unit) => unit.charCodeAt(0));
  return units.reduce((sum, unit) => (31 * sum + unit) % 2 ** (hash === 'go' ? 32 : 31), 0) % partitions;
}
