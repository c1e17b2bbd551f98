/**
 * The faults of the product that worlds find, and that are not mended yet. A search passes over them. A test runs the seed of each,
 * and fails when it no longer shows the fault, so that its row is removed.
 */
import type { Rule, Violation } from './judges/violation.js';
import type { Plan } from './plan/plan.js';

export interface KnownFault {
  readonly what: string;
  readonly seed: number;
  readonly rules: readonly Rule[];
  /** True if the plan, or another violation in its world, shows that this fault can be the cause. */
  explains(plan: Plan, violations: readonly Violation[]): boolean;
}

export const KNOWN_FAULTS: readonly KnownFault[] = [];

export function knownFault(plan: Plan, violations: readonly Violation[], rule: Rule): KnownFault | undefined {
  return KNOWN_FAULTS.find(({ rules, explains }) => rules.includes(rule) && explains(plan, violations));
}
