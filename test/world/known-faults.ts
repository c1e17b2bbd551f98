/**
 * The faults of the product that worlds find, and that are not mended yet. A search passes over them. A test runs the seed of each,
 * and fails when it no longer shows the fault, so that its row is removed.
 */
import type { Rule, Violation } from './judges/violation.js';
import { has, type Plan } from './plan/plan.js';

export interface KnownFault {
  readonly what: string;
  readonly seed: number;
  readonly rules: readonly Rule[];
  /** True if the plan, or another violation in its world, shows that this fault can be the cause. */
  explains(plan: Plan, violations: readonly Violation[]): boolean;
}

export const KNOWN_FAULTS: readonly KnownFault[] = [
  {
    what: 'unloads and restarts make isthmus report that messages may be lost, although nothing can delete one',
    seed: 2,
    // A cut-over is refused while such a report stands.
    rules: ['truth: false alarm', 'progress: cut-over'],
    explains: (_, violations) => violations.some(({ rule }) => rule === 'truth: false alarm'),
  },
  {
    what: 'a restored source sends messages again that were unacknowledged in its backup, if their copies are deleted',
    seed: 56,
    rules: ['messages: duplicate of a deleted copy'],
    explains: (plan) => has(plan, 'restore'),
  },
  {
    what: 'a switch acknowledges copies of forgotten messages, if the restored segment keeps no older entry as evidence',
    seed: 56,
    rules: ['consumers: unprocessed'],
    explains: (plan) => has(plan, 'restore') && has(plan, 'switch'),
  },
  {
    // `verify` in segment-lock.ts finds the end of the segment before the empty ledger that the cursor has reached.
    what: 'a subscription that is deleted after a rollover counts as a restore of the source, and deleted copies are sent again',
    seed: 197_500_467,
    rules: ['messages: duplicate of a deleted copy'],
    explains: (plan) => has(plan, 'deleteSubscription') && has(plan, 'roll'),
  },
  {
    what: 'without convergeLayouts, a terminated segment that is still active is never replaced',
    seed: 53,
    rules: ['progress: terminated segment'],
    explains: ({ mix }) => !mix.convergeLayouts,
  },
];

export function knownFault(plan: Plan, violations: readonly Violation[], rule: Rule): KnownFault | undefined {
  return KNOWN_FAULTS.find(({ rules, explains }) => rules.includes(rule) && explains(plan, violations));
}
