import type { InventoryItem } from '../core/inventory/index.js';
import type { Move } from '../core/selection/index.js';
import type { CutoverStage } from './cutover.js';

/** A move that can begin, or has begun. */
export interface PlannedMove extends Pick<Move, 'topic' | 'from' | 'to' | 'as'> {
  /** For example `3 partitions`. */
  readonly source: string;
  readonly destination: string;
  readonly createsDestination: boolean;
  /** True if each partition goes to one partition, so that no batch is opened. */
  readonly isVerbatim: boolean;
  /** Everything that the source has beside its messages. */
  readonly inventory: readonly InventoryItem[];
  /** What each connected client will do if its address is switched to the destination. Absent for a scalable source. */
  readonly clients?: readonly InventoryItem[];
  /** Absent before the move has begun. */
  readonly stage?: 'copying' | CutoverStage;
}
