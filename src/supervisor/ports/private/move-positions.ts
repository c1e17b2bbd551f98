import type { SourcePosition } from '../../../modules/entry/index.js';
import type { DeliveredEntry, PartitionCursors } from '../../core/subscriptions/index.js';
import type { LockedSubscription } from '../locked-subscription.js';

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

/** By segment id. See `PartitionCursors.ledgers`. */
export type Ledgers = ReadonlyMap<number, readonly SourcePosition[]>;

/** The number of unacknowledged entries, by subscription and by the id of each segment that has it. */
export type Backlogs = ReadonlyMap<string, ReadonlyMap<number, number>>;

/** The backlog of a subscription in one segment, while its consumers are locked out. */
export interface OpenBacklog {
  /** Names it in errors. */
  readonly place: string;
  /** True if the broker may leave out messages that only an open transaction has acknowledged. They still count as backlog. */
  readonly mayWithhold: boolean;
  /** True if the backlog has more than `count` entries up to `last`. No later entry may be acknowledged. */
  hasWithheld(count: number, last: SourcePosition): Promise<boolean>;
  /** Returns the position up to which all entries are acknowledged. */
  position(): Promise<SourcePosition | undefined>;
  /** Returns the next entries in stored order; none if the broker delivers nothing for about half a second. */
  next(signal: AbortSignal): Promise<readonly DeliveredEntry[]>;
}

/** The subscriptions of a topic that shows only the sizes of their backlogs. */
export interface CountedTopic {
  /** These two calls answer for every segment, or reject. They do not disturb consumers. */
  ledgers(): Promise<Ledgers>;
  backlogs(): Promise<Backlogs>;
  /** For these two, the segments must have the subscription. They reject if a consumer is connected. */
  withBacklog<T>(subscription: string, segmentId: number, work: (open: OpenBacklog) => Promise<T>): Promise<T>;
  hold(subscription: string, segmentIds: readonly number[]): Promise<Omit<HeldSubscription, 'readBatches'>>;
}

/** Lets a cut-over work out the positions of all subscriptions while their consumers run. */
export interface MovePositions {
  readonly source: TopicPositions | CountedTopic;
  readonly destination: TopicPositions | CountedTopic;
  /** Like `CutoverPorts.createSubscription`. Calls `onCreated` after each subscription that needed a change. */
  create(subscriptions: readonly string[], onCreated: (subscription: string) => void): Promise<void>;
}
