/** What a check of the clusters and the settings finds. */
import type { Condition } from '../core/health/index.js';
import type { Finding } from './finding.js';

/** A finding, with the code, the place and the command that it would have as a problem. */
export type PlacedFinding = Finding & Pick<Condition, 'code' | 'place' | 'command'>;

/** How many topics a pattern of the settings selects. */
export interface PatternCount {
  readonly pattern: string;
  readonly topics: number;
}
