/** Tracks which messages of a batch the remote has stored. Uses key hash ranges, because segment ids change with the layout. */
import { checkList, IsthmusError, show } from '../errors.js';
import {
  classicPartition,
  contains,
  covers,
  type HashRange,
  isRingHash,
  PARTITION_HASHES,
  type PartitionHash,
} from '../ring/index.js';
import { type SourceSegment, unkeyedPlace } from './routes.js';

/** Selects messages of a batch by a range of segment hashes and a range of bucket hashes. */
export interface Rectangle {
  readonly range: HashRange;
  readonly buckets: HashRange;
  /** Matches the keys of one partition of a classic remote topic: `modulus` is the partition count, `remainder` its index. */
  readonly residue?: Residue;
  /** For a classic remote topic: true if messages without a key match too. Default: if they go to this partition. */
  readonly unkeyed?: boolean;
}

/** The keys of one partition of a classic topic: those whose hash, divided by `modulus`, leaves `remainder`. */
export interface Residue {
  readonly modulus: number;
  readonly remainder: number;
  /** Default: `murmur3`. */
  readonly hash?: PartitionHash;
  /** True if the segment hash is divided instead, as for the `partitions` of `createLayout`. */
  readonly isOfSegmentHash?: boolean;
}

/** Returns the hash by which a producer chooses the partition of one message, or -1 if it has no key. */
export type PartitionHasher = (hash: PartitionHash) => number;

const SEGMENT_HASH = 'segment';

export function formatResidue({ hash = 'murmur3', remainder, modulus, isOfSegmentHash }: Residue): string {
  return `${isOfSegmentHash ? SEGMENT_HASH : hash}:${remainder}/${modulus}`;
}

/** Undefined if the text is malformed, or names an unknown hash. */
export function parseResidue(text: string): Residue | undefined {
  const [, name, remainder, modulus] = /^(\w+):(\d{1,9})\/([1-9]\d{0,8})$/.exec(text) ?? [];
  if (name === SEGMENT_HASH) return { modulus: Number(modulus), remainder: Number(remainder), isOfSegmentHash: true };
  const hash = PARTITION_HASHES.find((one) => one === name);
  return hash && { modulus: Number(modulus), remainder: Number(remainder), hash };
}

/** Throws `invalidArgument` unless all ranges have hashes as their ends. A range that ends before its start is empty. */
export function checkRectangles(done: readonly Rectangle[]): void {
  checkList('done', done);
  const isValid = (range: HashRange | undefined) => isRingHash(range?.start) && isRingHash(range.end);
  const i = done.findIndex((rectangle) => !isValid(rectangle?.range) || !isValid(rectangle.buckets));
  if (i < 0) return;
  const rule = 'the ends of `range` and `buckets` must be integers of 0..0xFFFF';
  throw new IsthmusError('invalidArgument', `done[${i}] is ${show(done[i])}: ${rule}`);
}

/**
 * True if the remote has stored a message with these hashes. `keyHash` is the hash of the partition key, or -1 without one.
 * Without `hasher`, only residues of `murmur3` match.
 */
export function coversMessage(
  done: readonly Rectangle[],
  source: SourceSegment,
  keyHash: number,
  bucketHash: number,
  hasher?: PartitionHasher,
): boolean {
  return done.some(({ range, buckets, residue, unkeyed }) => {
    if (!contains(buckets, bucketHash)) return false;
    if (residue === undefined) return isInRange(range, source, keyHash);
    const { modulus, remainder, hash = 'murmur3' } = residue;
    const value = hash === 'murmur3' ? keyHash : hasher?.(hash);
    if (value === undefined) return false;
    if (value < 0) return unkeyed ?? source.segmentId % modulus === remainder;
    if (residue.isOfSegmentHash) return (value >>> 16) % modulus === remainder;
    return (hash === 'murmur3' ? classicPartition(value, modulus) : value % modulus) === remainder;
  });
}

function isInRange(range: HashRange, source: SourceSegment, keyHash: number): boolean {
  if (keyHash < 0) return contains(range, unkeyedPlace(source));
  // If one remote segment covers the whole source range, all messages are routed to it, whatever their key hash.
  return contains(range, keyHash >>> 16) || (!source.legacy && covers(range, source.range));
}
