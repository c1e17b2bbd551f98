/** A batch, the offers into which it is divided, and the place of a record: its hash, or the number of its partition. */
import { checkInteger, IsthmusError, show } from '../errors.js';
import { checkRange, type HashRange, isRingHash, RING_END } from '../ring/index.js';

/** One batch of a source. A repetition must have the same members. */
export interface SourceBatch<Item, Whole extends Iterable<Item> = readonly Item[]> {
  /** The name of a client, or of a segment that is read: 1 to 256 characters. A source that counts anew needs a new name. */
  readonly source: string;
  /** A safe integer of 0 or more that rises with each batch of the source. It may skip numbers. */
  readonly position: number;
  /**
   * A list, which is copied during the call. Or an object of yours that decodes its records each time it is iterated; it must
   * never change. The records themselves are not copied.
   */
  readonly records: Whole;
  /** A promise that all hashes, or all partitions, of the records are in this range. The batch can then pass unopened. */
  readonly sourceRange?: HashRange | undefined;
}

/** The records of a batch that belong to one segment. All members but `records` are plain JSON; keep them all in a transport. */
export interface BatchOffer<Item, Whole extends Iterable<Item> = readonly Item[]>
  extends SourceBatch<Item, Whole | readonly Item[]> {
  /** The id of the segment, or the number of the partition. */
  readonly segmentId: number;
  /** The range of the segment. For a partition, both ends are its number. */
  readonly range: HashRange;
  /** The number of partitions, if the destination has fixed ones. */
  readonly partitions?: number | undefined;
}

export type HashOf<Item> = (record: Item) => number | undefined;

/** Databases refuse or replace these characters, so that two names could become one. */
const SOURCE_NAME = /^[^\0\p{Surrogate}]{1,256}$/u;

export function checkSource(source: unknown): void {
  if (typeof source === 'string' && SOURCE_NAME.test(source)) return;
  const rule = 'must be a text of 1..256 characters, without NUL or a lone surrogate';
  throw new IsthmusError('invalidArgument', `source is ${show(source)}: ${rule}`);
}

export function checkBatch(batch: SourceBatch<unknown, Iterable<unknown>>): void {
  checkSource(batch?.source);
  checkInteger('position', batch.position);
  if (batch.sourceRange !== undefined) checkRange(batch.sourceRange, 'sourceRange', 'invalidArgument');
  const { records } = batch;
  if (Array.isArray(records)) return;
  // An iterator would be empty in a repetition, which would lose its records.
  if (typeof records === 'object' && typeof records?.[Symbol.iterator] === 'function' && !('next' in records)) return;
  const rule = 'must be a list, or an object that can be iterated more than once';
  throw new IsthmusError('invalidArgument', `records is ${show(records)}: ${rule}`);
}

export function checkPartitions(partitions: unknown): number {
  return checkInteger('partitions', partitions, 1, RING_END + 1, 'invalidLayout');
}

/** Returns the place of a record with this hash. `keyless` is the place of a record without a hash. */
export function placeOf(hash: number | undefined, partitions: number | undefined, keyless: number): number {
  if (hash === undefined) return keyless;
  if (partitions !== undefined) return checkInteger('the result of hashOf', hash) % partitions;
  return isRingHash(hash) ? hash : checkInteger('the result of hashOf', hash, 0, RING_END);
}
