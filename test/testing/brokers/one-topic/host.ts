/** What the loops of one broker share. */
import type { SharedLimit } from 'isthmus';

export interface Host {
  readonly wait: (ms: number) => Promise<unknown>;
  /** Gets each failure, which the broker then retries, and each restore and loss. */
  readonly onError: (error: unknown) => void;
  /** Ends all loops. */
  readonly signal: AbortSignal;
  /** The budget for re-batching, for all topics and destinations of the process. */
  readonly budget?: SharedLimit;
  /** How far a replica of another cluster's store can lag. Copied batches are kept at least for so long. Default: one minute. */
  readonly maxReplicaLagMs?: number;
}
