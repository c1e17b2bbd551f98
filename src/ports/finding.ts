import type { ProblemCode } from '../core/health/index.js';

/** The result of a check of a cluster or a topic: the object, the problem and the remedy. */
export interface Finding {
  /** `fault`: the cluster or topic cannot be replicated. `advice`: it can be replicated, but with a limitation. */
  readonly severity: 'fault' | 'advice';
  readonly where: string;
  readonly what: string;
  readonly remedy: string;
  /** The code in the list of problems. Default: a general one for the step that has failed. */
  readonly code?: ProblemCode;
}
