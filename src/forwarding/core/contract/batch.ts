/** A numbered batch, and the offers into which it is divided. */
import type { HashRange } from '../../../modules/ring/index.js';

/** One batch of a source. A repetition must have the same members. */
export interface SourceBatch<Item, Whole extends Iterable<Item> = readonly Item[]> {
  /** The name of a client, or of a segment that is read: 1 to 256 characters. If its batch numbers restart, use a new name. */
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
  /** Stands for the number of records and the keys of the whole batch, as far as the forwarder has seen them. */
  readonly fingerprint?: string | undefined;
  /** The position of an earlier batch of the source that this segment has confirmed. */
  readonly previous?: number | undefined;
}

/** The answer to a `BatchOffer`. */
export type BatchAnswer =
  | 'stored'
  /** The segment already has a later batch of the source. */
  | 'overtaken'
  /** The segment has another batch at this position, and stores nothing. */
  | 'conflict'
  /** The segment has lost the batch `previous`, and stores nothing. */
  | 'restored';
