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

export const KNOWN_FAULTS: readonly KnownFault[] = [
  {
    // The note on the source is written before the cursor. It stays ahead if the cursor, which has passed an empty ledger, is not stored.
    what: 'a cursor write that fails makes a deleted ledger look like a restore of the destination',
    seed: 2090,
    // A cut-over is refused while such a report stands.
    rules: ['truth: false alarm', 'progress: cut-over'],
    explains: (_, violations) =>
      violations.some(({ rule, text }) => rule === 'truth: false alarm' && text.includes('has gone back in time')),
  },
];

export function knownFault(plan: Plan, violations: readonly Violation[], rule: Rule): KnownFault | undefined {
  return KNOWN_FAULTS.find(({ rules, explains }) => rules.includes(rule) && explains(plan, violations));
}
