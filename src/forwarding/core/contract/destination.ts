/** How each kind of destination describes its segments and its records. */
import type { HashRange } from '../../../modules/ring/index.js';

/**
 * Returns the hash of a record's key, which must never change. For ranges it is 0..65535. For partitions it is any safe integer of 0 or
 * more, and is taken modulo their number. With undefined, the record goes to the start of `sourceRange`, or to 0.
 */
export type HashOf<Item> = (record: Item) => number | undefined;

/** Returns the position of a record in its source log: a safe integer or a bigint, of 0 or more. */
export type PositionOf<Item> = (record: Item) => number | bigint;

/** All that forwarding needs to know about a record of a log. The sender and the store must use the same functions. */
export interface RecordFormat<Item> {
  /** Chooses the segment of a record. */
  readonly hashOf: HashOf<Item>;
  /** Distinguishes new records from duplicates. */
  readonly positionOf: PositionOf<Item>;
}

/** A segment that takes writes. */
export interface DestinationSegment {
  /** An id is never used again. */
  readonly segmentId: number;
  readonly range: HashRange;
}

/** The segments that take writes, in any order, or the number of fixed partitions. The ranges cover 0..65535 exactly once. */
export type DestinationLayout = readonly DestinationSegment[] | { readonly partitions: number };

/** The common fields of `Destination`, `SpanDestination` and `TopicDestination`. */
export interface SegmentedStore<Item> {
  /** Chooses the segment of a record. */
  readonly hashOf: HashOf<Item>;
  /**
   * It is called at the start, and after a write has failed or met a seal. With partitions, the loops also call it at
   * each check and for a new source. Concurrent callers share one call, so give it a timeout.
   */
  layout(): Promise<DestinationLayout>;
}
