import type { Move } from '../core/selection/index.js';

/** A move that can begin, or has begun. */
export interface PlannedMove extends Pick<Move, 'topic' | 'from' | 'to' | 'as'> {
  /** For example `3 partitions`. */
  readonly source: string;
  readonly destination: string;
  readonly createsDestination: boolean;
  readonly isVerbatim: boolean;
}
