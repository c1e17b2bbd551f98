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
    what: 'of three clusters, one is gone for ever, and the preparation of a failover between the others cannot begin again',
    seed: 7_101_434,
    rules: ['progress: problem stays'],
    explains: ({ mix, happenings }, violations) =>
      mix.clusters.length > 2 &&
      happenings.some(({ kind }) => /^broker.*ForEver$/.test(kind)) &&
      violations.some(({ text }) => /^failoverAtRisk .*: the state topic: /.test(text)),
  },
  {
    what: 'a later backup of the source brings back acknowledged messages whose copies a restore of the destination has removed',
    seed: 7_002_242,
    rules: ['progress: stuck'],
    explains({ happenings }, violations) {
      const restored = happenings.flatMap(({ kind, cluster }) => (kind === 'restore' ? cluster : []));
      const isSilent = violations.some(({ text }) => /The status shows clusterWentBack/.test(text));
      return isSilent && restored.length > 2 && new Set(restored).size > 1;
    },
  },
];

export function knownFault(plan: Plan, violations: readonly Violation[], rule: Rule): KnownFault | undefined {
  return KNOWN_FAULTS.find(({ rules, explains }) => rules.includes(rule) && explains(plan, violations));
}
