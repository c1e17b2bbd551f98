/** The results of the operations. */

import type { PlacedFinding, PlannedMove } from '../../ports/index.js';
import type { PatternCount } from '../../ports/private/index.js';

/** A direction that was reset or ended, or would be after a dry run. */
export interface ChangedDirection {
  readonly from: string;
  readonly to: string;
  /** Only for a move: the name of the destination. */
  readonly as?: string;
  /** The number of entries of the backlog that will not be replicated; null if the source does not say. */
  readonly dropped: number | null;
}

/** What `Supervisor.check` has found. */
export interface CheckResult {
  /** False if a finding is a fault. */
  readonly isReady: boolean;
  readonly findings: readonly PlacedFinding[];
  /** Empty if a cluster cannot be asked for its topics. */
  readonly patterns: readonly PatternCount[];
  /** The topics that would be replicated. */
  readonly selected: readonly string[];
  /** The moves that would be carried out. */
  readonly moves: readonly PlannedMove[];
}
