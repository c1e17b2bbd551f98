/** The two ends that a host gives to `forwardTopic`, and the status that it gets. */

import type { HashRange } from '../../../modules/ring/index.js';
import type { RecordFormat, SegmentedStore } from './destination.js';
import type { LogDescription, LogRead } from './log.js';
import type { ForwardingReport } from './report.js';
import type { SpanAnswer, SpanOffer } from './span.js';

/** A shard whose records come before those of its child. */
export interface ParentShard {
  readonly source: string;
  /** The `sourceRange` with which the parent is or was listed. */
  readonly sourceRange?: HashRange | undefined;
  /**
   * True if the source has deleted the parent. The child then starts if the parent has ended in the destination. If the parent has no
   * window at all, the child starts and reports `skipped`. Otherwise records are lost, and the child stops as `trimmed`. To accept that
   * loss, remove the parent from `parents`.
   */
  readonly isDeleted?: boolean | undefined;
}

/**
 * One shard or partition of a topic. The loop keeps the first object that is listed for a source. It starts the shard again if a new
 * object has another range, number of partitions or parents.
 */
export interface TopicShard<Item, Whole extends Iterable<Item> = readonly Item[]> extends LogDescription {
  /** The shards whose records come before those of this one. Another process may copy them. */
  readonly parents?: readonly ParentShard[] | undefined;
  /** As in `SourceLog`. The read should have about `maxBytes` at most, but at least one record if there is one. */
  read(after: bigint, maxBytes: number): Promise<LogRead<Item, Whole> | 'trimmed'>;
  /**
   * As in `SourceLog`. Without it, you promise that the store never deletes a window of a listed shard. A missing window then proves a
   * restore, and the loop copies the shard again from `startAfter`. With it, a missing window stops the shard.
   */
  saveCursor?(position: bigint): Promise<unknown> | unknown;
}

/** Returns the shards that this process should copy, at most 20,000. */
export type ListShards<Item, Whole extends Iterable<Item> = readonly Item[]> = () =>
  | readonly TopicShard<Item, Whole>[]
  | Promise<readonly TopicShard<Item, Whole>[]>;

/** The store to which a topic is forwarded. `testSpanStore` of `isthmus/testing` checks yours. */
export interface TopicDestination<Item, Whole extends Iterable<Item> = readonly Item[]>
  extends SegmentedStore<Item>,
    RecordFormat<Item> {
  /**
   * In one transaction: returns `sealed` if the segment is sealed or deleted. Otherwise it reads the segment's windows of `sources`,
   * and does what `admitSpans` says. It resolves only when the write is durable. Calls for one segment overlap only during a backlog.
   */
  storeSpans(
    segmentId: number,
    offers: readonly SpanOffer<Item, Whole>[],
    sources: readonly string[],
  ): Promise<readonly SpanAnswer[] | 'sealed'>;
}

/** How far one listed shard is. */
export interface ShardStatus {
  readonly source: string;
  /** A shard is `starting` while it asks the segments what they have, and `waiting` until its parents have ended there. */
  readonly state: 'starting' | 'waiting' | 'copying' | 'ended' | 'stopped';
  /**
   * The destination has all records up to here, as of its last answers. It is undefined while a segment has no window, and can fall when
   * the shard starts again. To release the log, use `saveCursor` instead.
   */
  readonly confirmed: bigint | undefined;
  /**
   * The end of the log, from `lastPosition` at the last check and from the reads since. Until the shard has ended, it is undefined if
   * `lastPosition` is missing or keeps failing. It is also undefined after the stop `ahead`, and while it would be
   * below `confirmed`. The lag is then unknown.
   */
  readonly last: bigint | undefined;
  /** For how long `confirmed` has not moved. */
  readonly stillMs: number;
  /** Why the shard is stopped. */
  readonly stop: ForwardingReport | undefined;
}
