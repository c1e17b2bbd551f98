import type { Selection } from '../../core/selection/index.js';
import type { PlacedFinding } from '../finding.js';
import type { PlannedMove } from '../planned-move.js';

/** How many topics a pattern of the settings selects. */
export interface PatternCount {
  readonly pattern: string;
  readonly topics: number;
}

/** What the clusters have of a selection. */
export interface Survey {
  /** The selection, with the policies of the clusters that can be used. */
  readonly selection: Selection;
  /** The topics of the namespaces that the selection covers, with the clusters that list them. */
  readonly listed: ReadonlyMap<string, ReadonlySet<string>>;
  /** The topics that are named, or that a pattern selects on a source. */
  readonly selected: readonly string[];
}

/** The part of a check that depends on the kind of the clusters. */
export interface CheckedClusters extends Survey {
  readonly findings: readonly PlacedFinding[];
  /** The names of the clusters that can be used. Empty if their answers may come from the wrong cluster. */
  readonly usable: readonly string[];
  /** True if `listed` is complete. */
  readonly isListed: boolean;
  /** The setting `nearCluster` of each running process that has it. */
  readonly nearClusters?: readonly string[];
  /** The patterns of moves, and the moves that can begin or have begun. */
  readonly moved?: { readonly patterns: readonly PatternCount[]; readonly moves: readonly PlannedMove[] };
}
