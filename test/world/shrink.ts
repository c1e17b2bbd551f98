/** Shortens the schedule of a failing plan, and describes the failure. */
import { show } from './actors/program.js';
import type { Violation } from './judges/violation.js';
import { describeHappening, type Plan } from './plan/plan.js';
import { runWorld } from './run.js';

export interface Failure {
  readonly plan: Plan;
  readonly violation: Violation;
}

/** Leaves out ever smaller groups of happenings, as long as the same rule is violated. */
export async function shrink(failure: Failure, maxRuns = 80): Promise<Failure> {
  let [shortest, runs] = [failure, 0];
  for (let size = Math.ceil(failure.plan.happenings.length / 2); size >= 1; size = size > 1 ? Math.ceil(size / 2) : 0) {
    for (let end = shortest.plan.happenings.length; end > 0 && runs++ < maxRuns; end -= size) {
      const happenings = shortest.plan.happenings.filter((_, i) => i < end - size || i >= end);
      const plan = { ...shortest.plan, happenings };
      const violation = (await runWorld(plan)).violations.find(({ rule }) => rule === failure.violation.rule);
      if (violation !== undefined) shortest = { plan, violation };
    }
  }
  return shortest;
}

export function describeFailure({ plan, violation }: Failure): string {
  return [
    `seed ${plan.seed} violates "${violation.rule}": ${violation.text}`,
    `mix: ${show(plan.mix)}`,
    ...plan.happenings.map(describeHappening),
    `to repeat it: npm run world -- --first ${plan.seed} --seeds 1 --shrink --trace`,
  ].join('\n');
}
