/** The two ends that a host gives to `forwardLog`. */
import type { HashRange } from '../ring/index.js';
import type { Destination } from './forwarder.js';
import type { SpanOffer } from './span.js';

/** One shard or partition that is read. Its records have rising positions, which may skip numbers and never change. */
export interface SourceLog<Item, Whole extends Iterable<Item> = readonly Item[]> {
  /** Its name at the destination: 1 to 256 characters. A log that uses positions again needs a new name. */
  readonly source: string;
  /** The hashes of the shard, or the number of the partition at both ends. If one segment has them all, reads pass verbatim. */
  readonly sourceRange?: HashRange | undefined;
  /** The number of partitions of the source. If the destination has as many, `hashOf` must be the hash that the source uses. */
  readonly sourcePartitions?: number | undefined;
  /**
   * The last saved cursor. A new source gives `startAfter` instead, which is -1 for the whole log. In both cases, a segment that
   * knows the source continues after what it has.
   */
  readonly cursor: number | bigint | { readonly startAfter: number | bigint };
  /**
   * Returns the next records after this position, or `trimmed` if some of them may have been deleted. A later call can name an earlier
   * position. If there are no records, return an empty list, at once or after a few seconds; the next read comes within 100 ms.
   * Reads never overlap.
   */
  read(after: bigint): Promise<
    | {
        /** A list, which is copied. Or an object of yours that decodes its records each time it is iterated. Records must not change. */
        readonly records: Whole | readonly Item[];
        /** The size of the records, which counts toward `maxBytesInFlight`. */
        readonly bytes: number;
        /** Where the read has ended; by default, at its last record. Give it if you leave records out, or to spare the decoding. */
        readonly upTo?: number | bigint | undefined;
        /** True if no record is to follow, as at the end of a sealed shard. */
        readonly ended?: boolean | undefined;
        /** True if the log has lost its end, and no longer has the position `after`. That stops the source with `ahead`. */
        readonly wentBack?: boolean | undefined;
      }
    | 'trimmed'
  >;
  /** Gets the position up to which the destination has all records, about once a second. After a restore, it falls. */
  saveCursor(position: bigint): Promise<unknown> | unknown;
  /**
   * The highest position that the log has given out, or -1. Without it, a log that was restored or recreated goes unnoticed, and so
   * does a reader that does not get on.
   */
  lastPosition?(): Promise<number | bigint>;
  /**
   * The position of the earliest record that the log still has, or of its next one if it is empty. With it, a new source begins at
   * that record, unless `startAfter` is later.
   */
  firstPosition?(): Promise<number | bigint>;
}

/** The store to which logs are forwarded. `testSpanStore` of `isthmus/testing` checks yours. */
export interface SpanDestination<Item, Whole extends Iterable<Item> = readonly Item[]>
  extends Pick<Destination<Item>, 'hashOf' | 'layout'> {
  /** The position of a record in its source log: a safe integer or a bigint, of 0 or more. */
  readonly positionOf: (record: Item) => number | bigint;
  /**
   * In one transaction: returns `sealed` if the segment is sealed or deleted, and otherwise does what `admitSpan` says. It resolves
   * only when the write is durable. Calls overlap. Any order is safe, and the order of the calls is fastest.
   */
  storeSpan(offer: SpanOffer<Item, Whole>): Promise<{ readonly has: string } | 'unknownSource' | 'sealed'>;
}

export type LogRead<Item, Whole extends Iterable<Item>> = Exclude<
  Awaited<ReturnType<SourceLog<Item, Whole>['read']>>,
  'trimmed'
>;
