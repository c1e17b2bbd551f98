/** Shortens the schedule of a failing plan, and describes the failure. */
import { show } from './actors/program.js';
import type { Violation } from './judges/violation.js';
import { describeHappening, type Plan } from './plan/plan.js';
import { type Outcome, runWorld } from './run.js';

/** The plan of any kind of world. */
export type AnyPlan = Omit<Plan, 'mix'> & {
  readonly mix: Pick<Plan['mix'], 'broker'> & Partial<Pick<Plan['mix'], 'policies'>>;
};

export interface Failure<P extends AnyPlan = Plan> {
  readonly plan: P;
  readonly violation: Violation;
}

export const shrink = (failure: Failure, maxRuns?: number): Promise<Failure> => shrinkWith(runWorld, failure, maxRuns);

/** Leaves out ever smaller groups of happenings, as long as the same rule is violated. */
export async function shrinkWith<P extends AnyPlan>(
  run: (plan: P) => Promise<Outcome>,
  failure: Failure<P>,
  maxRuns = 80,
): Promise<Failure<P>> {
  let [shortest, runs] = [failure, 0];
  for (let size = Math.ceil(failure.plan.happenings.length / 2); size >= 1; size = size > 1 ? Math.ceil(size / 2) : 0) {
    for (let end = shortest.plan.happenings.length; end > 0 && runs++ < maxRuns; end -= size) {
      const happenings = shortest.plan.happenings.filter((_, i) => i < end - size || i >= end);
      const plan = { ...shortest.plan, happenings };
      const violation = (await run(plan)).violations.find(
        ({ rule, known }) => rule === failure.violation.rule && known === failure.violation.known,
      );
      if (violation !== undefined) shortest = { plan, violation };
    }
  }
  return shortest;
}

export function describeFailure({ plan, violation }: Failure<AnyPlan>, option = ''): string {
  return [
    `seed ${plan.seed} violates "${violation.rule}": ${violation.text}`,
    `mix: ${show(plan.mix)}`,
    ...plan.happenings.map(describeHappening),
    `to repeat it: npm run world -- ${option}--first ${plan.seed} --seeds 1 --shrink --trace`,
  ].join('\n');
}
