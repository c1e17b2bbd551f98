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
  /**
   * The hashes, or the numbers of partitions, from which the records were read. It promises that all records are in this range, so
   * that the batch can pass verbatim. Numbers of partitions promise that only together with `sourcePartitions`.
   */
  readonly sourceRange?: HashRange | undefined;
  /** The number of partitions of the source. If the destination has as many, `hashOf` must be the hash that the source uses. */
  readonly sourcePartitions?: number | undefined;
}

/** Where records come from. */
export type Origin = Pick<SourceBatch<unknown>, 'source' | 'sourceRange' | 'sourcePartitions'>;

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
  refuse('source', source, 'must be a text of 1..256 characters, without NUL or a lone surrogate');
}

/** Returns a checked copy. */
export function originOf(origin: Origin): Origin {
  checkSource(origin?.source);
  const { source, sourceRange: range, sourcePartitions } = origin;
  if (range !== undefined) checkRange(range, 'sourceRange', 'invalidArgument');
  if (sourcePartitions !== undefined)
    checkInteger('sourcePartitions', sourcePartitions, (range?.end ?? 0) + 1, RING_END + 1);
  return { source, sourceRange: range && { start: range.start, end: range.end }, sourcePartitions };
}

export function checkRecords(records: Iterable<unknown>): void {
  if (Array.isArray(records)) return;
  // An iterator would be empty in a repetition, which would lose its records.
  if (typeof records === 'object' && typeof records?.[Symbol.iterator] === 'function' && !('next' in records)) return;
  refuse('records', records, 'must be a list, or an object that can be iterated more than once');
}

export function checkFunctions<Owner>(name: string, owner: Owner, ...members: (keyof Owner & string)[]): void {
  for (const member of members) {
    if (typeof owner?.[member] !== 'function') refuse(`${name}.${member}`, owner?.[member], 'must be a function');
  }
}

export function refuse(name: string, value: unknown, rule: string): never {
  throw new IsthmusError('invalidArgument', `${name} is ${show(value)}: ${rule}`);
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

/** The part of a range that lies in another, which must overlap it. */
export function clipped(range: HashRange, to: HashRange): HashRange {
  return { start: Math.max(range.start, to.start), end: Math.min(range.end, to.end) };
}
