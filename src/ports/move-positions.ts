import type { SourcePosition } from '../core/entry/index.js';
import type { DeliveredEntry, PartitionCursors } from '../core/subscriptions/index.js';
import type { LockedSubscription } from './locked-subscription.js';

/** A subscription whose consumers are locked out of some partitions until `close`, and of others during a call for them. */
export interface HeldSubscription extends Pick<LockedSubscription, 'acknowledge' | 'close'> {
  /**
   * Visits the partly acknowledged batches, in order within a partition. Each backlog ends with `last`. The search may end at some
   * distance after the highest `acknowledged` position. A batch that it leaves out is delivered again as a whole.
   */
  readBatches(
    backlogs: ReadonlyMap<number, { readonly last: SourcePosition; readonly acknowledged: SourcePosition | undefined }>,
    visit: (partition: number, batch: DeliveredEntry) => void,
    signal: AbortSignal,
  ): Promise<void>;
}

/** The subscriptions of a topic that shows their acknowledgements without delivering their backlogs. */
export interface TopicPositions {
  /** Returns the present state of every partition, or rejects. It does not disturb consumers. */
  cursors(): Promise<ReadonlyMap<number, PartitionCursors>>;
  /** The partitions must have the subscription. Rejects if a consumer is connected. */
  hold(subscription: string, partitions: readonly number[]): Promise<HeldSubscription>;
}

/** Lets a cut-over work out the positions of all subscriptions while their consumers run. */
export interface MovePositions {
  readonly source: TopicPositions;
  readonly destination: TopicPositions;
  /** Like `CutoverPorts.createSubscription`. Calls `onCreated` after each subscription that needed a change. */
  create(subscriptions: readonly string[], onCreated: (subscription: string) => void): Promise<void>;
}
