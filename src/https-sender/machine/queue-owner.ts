import type { Hub, Observed } from './hub.js';
import type { NodeLink } from './node-link.js';
import type { PartitionLog } from './partition-log.js';
import type { RefusedRecord } from './refused-record.js';
import type { StalledState } from './states.js';

export interface QueueOwner extends Observed {
  readonly hub: Hub;
  readonly link: NodeLink;
  readonly partition: number;
  readonly log: PartitionLog;
  /** True if the partition's unsent records will be dropped from memory once in-flight requests finish. Blocks new requests. */
  readonly isEnding: boolean;
  /** Drops the unsent records from memory. They are reread as soon as the partition may send again. */
  end(): void;
  /** Drops the unsent records because the memory budget is full. They are reread at `atMs`, by default after a short delay. */
  endUntil(atMs: number | undefined): void;
  rested(): void;
  /** True if a send queue of this partition was chosen to send the single request that probes the remote's health. */
  holdsProbe(): boolean;
  /** The timestamp at which a stalled partition may retry; 0 if the partition is not stalled. */
  readonly stallUntilMs: number;
  /** Call this before each send. On the first retry of a stalled partition, it forces a new check of the target topic. */
  retriesStall(): void;
  accepted(): void;
  stall(state: StalledState, status: number | undefined): void;
  clearStall(): void;
  /** Asks the application whether a refused record is skipped. The event `decided` brings the answer. */
  askAbout(record: RefusedRecord): void;
}
