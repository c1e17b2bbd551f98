import type { ParentTopic, Slab, SlabLimits } from '../machine/index.js';

/**
 * Where a new replication link starts: at the next new record (`latest`), the oldest unconsumed record (`unconsumed`), or the
 * oldest stored record (`earliest`).
 */
export type StartMode = 'latest' | 'unconsumed' | 'earliest';

/** The unsent records of one partition. */
export interface PartitionBacklog {
  readonly records: number;
  /** When the oldest unsent record was stored, in milliseconds since the epoch; absent if there is none. */
  readonly oldestStoredMs?: number;
}

/** The source topic, the partition and the offset of a record. */
export interface RecordPlace {
  readonly parent: string;
  readonly partition: number;
  readonly offset: number;
}

/** Reads source topics. If a call rejects, the sender tries again. */
export interface ParentTopics {
  describe(parent: string): Promise<ParentTopic | undefined>;
  /** The offset in each partition at which a new replication link starts. */
  startOffsets(parent: string, from: StartMode): Promise<readonly number[]>;
  /**
   * Returns the records from `offset` on. If there are none, waits up to `waitMs` for new ones, and then returns no records.
   * Rejects when the signal aborts.
   */
  read(place: RecordPlace, limits: SlabLimits, waitMs: number, signal: AbortSignal): Promise<Slab>;
  backlog(parent: string, partition: number, offset: number): Promise<PartitionBacklog>;
}
