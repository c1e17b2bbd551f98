/** The two ends that a host gives to `forwardLog`. */
import type { HashRange } from '../../../modules/ring/index.js';
import type { RecordFormat, SegmentedStore } from './destination.js';
import type { SpanAnswer, SpanOffer } from './span.js';

/** The result of one read of a log. */
export interface LogRead<Item, Whole extends Iterable<Item> = readonly Item[]> {
  /** A list, which is copied. Or an object of yours that decodes its records each time it is iterated. Records must not change. */
  readonly records: Whole | readonly Item[];
  /** The size of the records, which counts toward `maxBytesInFlight`. */
  readonly bytes: number;
  /**
   * The size of each record, in the order of `records`. If the read is divided among segments, `bytes` is divided in
   * these proportions, so that writes can fill `maxJoinedBytes` and never exceed it. A list of another length than
   * `records` is ignored.
   */
  readonly recordBytes?: readonly number[] | undefined;
  /** Where the read has ended; by default, at its last record. Give it if you leave records out, or to spare the decoding. */
  readonly upTo?: number | bigint | undefined;
  /** True if no record is to follow, as at the end of a sealed shard. */
  readonly ended?: boolean | undefined;
  /**
   * True if the record at `after` is no longer the record that was read there, as after a restore of the log. That stops the source with
   * `ahead`. Comparing `after` with the end of the log is not enough, because the log can have grown back.
   */
  readonly wentBack?: boolean | undefined;
}

/** The saved cursor of a log, or the position after which a new source begins. */
export type LogCursor = number | bigint | { readonly startAfter: number | bigint };

/** The common fields of `SourceLog` and `TopicShard`: the name of a log, its keys, and where it begins and ends. */
export interface LogDescription {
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
  readonly cursor: LogCursor;
  /**
   * The highest position that the log has given out, or -1. Without it, a log that was restored or recreated goes unnoticed, and so
   * does a reader that does not get on.
   */
  lastPosition?(): Promise<number | bigint>;
  /**
   * The position of the earliest record that the log still has, or of its next one if it is empty. With it, a new source begins at
   * that record, unless `startAfter` is later, and reports the span before it as `skipped`.
   */
  firstPosition?(): Promise<number | bigint>;
}

/** One shard or partition that is read. Its records have rising positions, which may skip numbers and never change. */
export interface SourceLog<Item, Whole extends Iterable<Item> = readonly Item[]> extends LogDescription {
  /**
   * Returns the next records after this position, or `trimmed` if some of them may have been deleted. A later call can name an earlier
   * position. If there are no records, return an empty list, at once or after a few seconds; the next read comes within 100 ms.
   * Reads never overlap.
   */
  read(after: bigint): Promise<LogRead<Item, Whole> | 'trimmed'>;
  /** Gets the position up to which the destination has all records, about once a second. After a restore, it falls. */
  saveCursor(position: bigint): Promise<unknown> | unknown;
}

/** The store to which logs are forwarded. `testSpanStore` of `isthmus/testing` checks yours. */
export interface SpanDestination<Item, Whole extends Iterable<Item> = readonly Item[]>
  extends SegmentedStore<Item>,
    RecordFormat<Item> {
  /**
   * In one transaction: returns `sealed` if the segment is sealed or deleted, and otherwise does what `admitSpan` says. It resolves
   * only when the write is durable. Calls overlap. Any order is safe, and the order of the calls is fastest.
   */
  storeSpan(offer: SpanOffer<Item, Whole>): Promise<SpanAnswer | 'sealed'>;
}

/** Why `forwardLog` has resolved. */
export type ForwardLogResult =
  /** The log has ended, the destination has all its records, and the cursor is saved. */
  | { readonly type: 'ended' }
  | { readonly type: 'aborted' }
  /** A segment needs the records after this position, and the log no longer has them all. */
  | { readonly type: 'trimmed'; readonly after: bigint }
  /** This segment has forgotten the source, was restored to a time before it began, or has a new number of partitions. */
  | {
      readonly type: 'unknownSource';
      readonly segmentId: number;
      /** It is there if the number of partitions has changed, in the source or in the destination. */
      readonly cause?: 'repartitioned';
      /** It comes with `cause`. Call again with it as `startAfter`; any other is refused. */
      readonly startAfter?: bigint;
    }
  /** A segment, or `startAfter`, has a position after the last one of the log, or a read has said `wentBack`. New records would be taken for duplicates. */
  | { readonly type: 'ahead'; readonly has: bigint };
