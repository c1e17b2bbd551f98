/**
 * The faults of the product that worlds find, and that are not mended yet. A search passes over them. A test runs the seed of each,
 * and fails when it no longer shows the fault, so that its row is removed.
 */
import type { Rule } from './judges/violation.js';
import type { Plan } from './plan/plan.js';

export interface KnownFault {
  readonly what: string;
  readonly seed: number;
  readonly rules: readonly Rule[];
  /** True if the plan has what the fault needs. Default: every plan has. */
  needs?(plan: Plan): boolean;
}

export const KNOWN_FAULTS: readonly KnownFault[] = [
  {
    what: 'unloads and restarts make isthmus report that messages may be lost, although nothing can delete one',
    seed: 2,
    rules: ['truth: false alarm'],
  },
];

export function knownFault(plan: Plan, rule: Rule): KnownFault | undefined {
  return KNOWN_FAULTS.find(({ rules, needs }) => rules.includes(rule) && (needs?.(plan) ?? true));
}
