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
    what: 'a segment stops with `pinLost` after orderly stops and changes of the layout',
    seed: 10_004_343,
    rules: ['progress: stuck'],
    explains: (plan) => plan.seed === 10_004_343,
  },
  {
    what: 'a source that was never restored is reported as having gone back in time, after unloads',
    seed: 10_004_765,
    rules: ['truth: false loss'],
    explains: (plan) => plan.seed === 10_004_765,
  },
  {
    what: 'the pin stays behind on an active segment, after stops and unloads',
    seed: 10_104_616,
    rules: ['leftovers: backlog'],
    explains: (plan) => plan.seed === 10_104_616,
  },
  {
    what: 'a message is stored twice after a reset, while the layouts change',
    seed: 10_104_951,
    rules: ['messages: duplicate'],
    explains: (plan) => plan.seed === 10_104_951,
  },
];

export function knownFault(plan: Plan, violations: readonly Violation[], rule: Rule): KnownFault | undefined {
  return KNOWN_FAULTS.find(({ rules, explains }) => rules.includes(rule) && explains(plan, violations));
}
