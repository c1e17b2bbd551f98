/** Chooses the partitions of a classic topic for the messages of a move, as the producers of that topic would. */
import { type BatchTable, type Codecs, type Entry, openBatch } from '../entry/index.js';
import { IsthmusError } from '../errors.js';
import { isLegacy, type Layout } from '../layout/index.js';
import { PARTITION_HASHES, type PartitionHash, partitionHashOf } from '../ring/index.js';

/** A hash of the key, or `sourcePartition`: the number of the source partition modulo the number of remote partitions. */
export type Partitioner = PartitionHash | 'sourcePartition';

/** The settings of a replicator that moves a topic. */
export interface MoveOptions {
  /** The hash of the producers that will use the destination. Needed if `needsHash` says so. */
  readonly hash?: PartitionHash | undefined;
  /** See `RestampOptions`. @internal */
  readonly usesMovedPosition?: boolean | undefined;
}

/** The number of partitions of a classic topic, 1 if it is not partitioned. Undefined for a scalable topic. */
export function partitionCountOf({ active }: Pick<Layout, 'active'>): number | undefined {
  return active.some(isLegacy) ? active.length : undefined;
}

/** True if a move between two topics has to know the hash of the producers. The arguments are results of `partitionCountOf`. */
export function needsHash(source: number | undefined, destination: number | undefined): boolean {
  return destination !== undefined && (source ?? 1) % destination !== 0;
}

/** Returns how a move chooses partitions; undefined for a scalable destination. Throws `invalidArgument` if it lacks a hash. */
export function partitionerOf(
  source: Pick<Layout, 'active'>,
  destination: Pick<Layout, 'active'>,
  { hash }: MoveOptions,
): Partitioner | undefined {
  const [from, to] = [partitionCountOf(source), partitionCountOf(destination)];
  if (to === undefined) return undefined;
  if (!needsHash(from, to)) return from === undefined ? 'murmur3' : 'sourcePartition';
  if (hash !== undefined) return hash;
  const what = `a move from ${from === undefined ? 'a scalable topic' : from} to ${to} partitions`;
  throw new IsthmusError('invalidArgument', `${what} needs a hash: ${PARTITION_HASHES.join(', ')}`);
}

/** The hash by which a producer chooses the partition of a single message, or -1 if it has no key. */
export function entryPartitionHash({ metadata }: Entry, hash: PartitionHash): number {
  const { partitionKeyBytes, orderingKey } = metadata;
  // The Go client prefers the ordering key, and takes an empty key for none.
  const key = hash === 'go' ? [orderingKey, partitionKeyBytes].find((one) => one?.length) : partitionKeyBytes;
  return key === undefined ? -1 : partitionHashOf(hash, key);
}

/** Like `entryPartitionHash`, for a message of a batch. */
export function messagePartitionHash(table: BatchTable, index: number, hash: PartitionHash): number {
  const { bytes, keyStart, keyEnd, orderingKeyStart, orderingKeyEnd } = table;
  const isOrdered = hash === 'go' && orderingKeyEnd[index] !== orderingKeyStart[index];
  const start = (isOrdered ? orderingKeyStart : keyStart)[index] as number;
  const end = (isOrdered ? orderingKeyEnd : keyEnd)[index] as number;
  return start < 0 || (hash === 'go' && start === end) ? -1 : partitionHashOf(hash, bytes, start, end);
}

/** Finds out from stored entries which hash the producers of a partitioned topic have used. */
export class HashSurvey {
  private readonly candidates = new Set(PARTITION_HASHES);
  private readonly seen = new Set<number>();

  constructor(
    private readonly partitions: number,
    private readonly codecs: Codecs,
  ) {}

  /** The number of different keys so far. An unrelated hash fits k keys with the probability partitions^-k. */
  get keys(): number {
    return this.seen.size;
  }

  /** The hashes that put every key into the partition in which it was found. */
  get fitting(): readonly PartitionHash[] {
    return [...this.candidates];
  }

  /** Throws the errors of `readBatch`. */
  add(partition: number, entry: Entry): void {
    if (entry.metadata.numMessagesInBatch === undefined || entry.metadata.encrypted) {
      this.note(partition, (hash) => entryPartitionHash(entry, hash));
      return;
    }
    const table = openBatch(entry, this.codecs);
    for (let i = 0; i < table.count; i++) this.note(partition, (hash) => messagePartitionHash(table, i, hash));
  }

  private note(partition: number, hashOf: (hash: PartitionHash) => number): void {
    const identity = hashOf('murmur3');
    if (identity >= 0) this.seen.add(identity);
    for (const hash of this.candidates) {
      const value = hashOf(hash);
      if (value >= 0 && value % this.partitions !== partition) this.candidates.delete(hash);
    }
  }
}
