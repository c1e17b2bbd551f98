/** The options of the two loops. */
import type { Wait } from '../../../modules/tasks/index.js';
import type { ForwardingReport } from './report.js';
import type { ShardStatus } from './topic.js';

/** The type of `onError`. */
export type ForwardingReportListener = (report: ForwardingReport) => void;

/** The type of `onStatus`. */
export type ShardStatusListener = (shards: readonly ShardStatus[]) => void;

/** The options that `forwardLog` and `forwardTopic` have in common. */
export interface ForwardingOptions {
  /** The only clock of the loop. */
  readonly wait: Wait;
  /** Gets failures that are retried, restores that are healed, and the reason why a source stops. If it throws, the loop rejects. */
  readonly onError: ForwardingReportListener;
  /**
   * An `AbortSignal`. The loop then starts no more calls, and resolves when its reads under way have ended. Offers under way may still
   * be stored.
   */
  readonly signal?: { readonly aborted: boolean } | undefined;
  /** How often the loop asks idle segments what they have, which finds a restore, and calls `lastPosition`. Default 10,000. */
  readonly checkEveryMs?: number | undefined;
}

/** The options of `forwardLog`. */
export interface ForwardLogOptions extends ForwardingOptions {
  /** Reading pauses while so many bytes are unconfirmed, so one read can exceed it. Default 4 MiB. A segment has at most 256 offers in flight. */
  readonly maxBytesInFlight?: number | undefined;
  /**
   * One offer can join reads of so many bytes together; 0 never joins. Re-batched reads are joined while four offers are in flight,
   * and verbatim ones only while offers overtake each other. The default is 512 KiB, which an offer can exceed if
   * records differ in size and reads have no `recordBytes`.
   */
  readonly maxJoinedBytes?: number | undefined;
}

/** The options of `forwardTopic`. */
export interface ForwardTopicOptions extends ForwardingOptions {
  /** Gets the status of each listed shard, once a second. If it throws, the loop rejects. */
  readonly onStatus?: ShardStatusListener | undefined;
  /**
   * The limit for the unconfirmed reads of all shards. Each shard may use its equal share while others hold more, so the sum can reach
   * twice the limit, and more if reads exceed their `maxBytes`. Default 16 MiB.
   */
  readonly maxBytesInFlight?: number | undefined;
  /**
   * The limit for the records of one transaction, and for the `maxBytes` of a read. If you set it, only a read that
   * exceeds it makes a larger transaction; give `recordBytes` with each read to keep several segments fast. With 0,
   * offers are never joined, and only `maxBytesInFlight` limits a read. The default is 1 MiB, and is strict only for
   * reads: a transaction can have twice as much, and more if records differ in size and reads have no `recordBytes`.
   */
  readonly maxJoinedBytes?: number | undefined;
}
