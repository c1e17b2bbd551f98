import type { SourcePosition } from '../../modules/entry/index.js';
import type { Acknowledgement, DeliveredEntry } from '../core/subscriptions/index.js';

/** Where a read of a subscription's backlog may end, and the signal that aborts it. */
export interface BacklogReadOptions {
  /** The read may end in each segment after this position, and may leave out the segments that have none. */
  readonly upTo?: ReadonlyMap<number, SourcePosition> | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Exclusive access to an application's subscription on one cluster. Consumers are locked out from the first method call until
 * `close`. Calls reject if a consumer is already connected.
 */
export interface LockedSubscription {
  readonly cluster: string;
  /** The last position of each segment. If that is unknown, a position after all its entries and before all future ones. */
  ends(): Promise<ReadonlyMap<number, SourcePosition>>;
  /**
   * @internal A first call that only locks. It may leave out the sealed segments without a backlog. Then `read` skips them too, and
   * `acknowledge` rejects for them.
   */
  lockBacklog?(): Promise<void>;
  /**
   * Calls `visit` for each entry with unacknowledged messages, in order within a segment. In a segment that lacks the
   * subscription, these are all entries. Rejects unless it is certain that none was left out. A second call may reject.
   */
  read(visit: (segmentId: number, entry: DeliveredEntry) => void, options?: BacklogReadOptions): Promise<void>;
  /** Creates the subscription at the start of each segment that lacks it. Not needed if subscriptions cover all segments. */
  cover?(): Promise<void>;
  /**
   * Acknowledges entries of a segment. Rejects if it is not certain that the acknowledgement is stored. Calls for different
   * segments may overlap.
   */
  acknowledge(segmentId: number, acknowledgement: Acknowledgement): Promise<void>;
  close(): Promise<void>;
}
