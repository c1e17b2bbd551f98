/** The facts that Kafka gives about one partition. */
import type { Fetched } from './committed.js';
import type { PartitionRequest } from './fetch-session.js';
import type { PartitionId } from './positions.js';

/** With this `lastFetchedEpoch`, the leader looks for no divergence. */
export const ANY_EPOCH = -1;

export type LogPlace = Pick<PartitionRequest, 'fetchOffset' | 'lastFetchedEpoch' | 'partitionMaxBytes'>;

/**
 * It is undefined if no record has come. `outOfRange` means an offset outside the log, or an epoch that the log has not reached. With
 * `divergesAt`, the leader lacks the end of `lastFetchedEpoch`, and the records of later epochs begin at that offset.
 */
export type LogResponse = (Fetched & { readonly divergesAt: bigint | undefined }) | 'outOfRange' | undefined;

export interface LogEnd {
  /** The epoch of the leader. The last record can have an earlier one. */
  readonly epoch: number;
  /** The high watermark: the offset after the last replicated record. */
  readonly offset: bigint;
  /** The first offset that cannot be read yet. It is before `offset` while a transaction is open. */
  readonly stableOffset: bigint;
}

export interface PartitionLog {
  readonly id: PartitionId;
  fetch(place: LogPlace): Promise<LogResponse>;
  startOffset(): Promise<bigint>;
  end(): Promise<LogEnd>;
  /** The first offset with this time or a later one, if there is one. */
  offsetAt(timeMs: number): Promise<bigint | undefined>;
  /** The offset at which the first epoch after this one begins. It is never before the start of the log. */
  endOfEpoch(epoch: number): Promise<bigint>;
}
