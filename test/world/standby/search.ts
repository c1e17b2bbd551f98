/** Runs the worlds of many seeds whose topics Pulsar replicates. It exports the same as `../search.ts`. */
import { apartFromKnown } from '../known-faults.js';
import type { Result } from '../search.js';
import { describeFailure as describe, type Failure, shrinkWith } from '../shrink.js';
import { drawPlan, type Plan } from './plan.js';
import { runWorld } from './run.js';

export { drawPlan, runWorld };

export const shrink = (failure: Failure<Plan>): Promise<Failure<Plan>> => shrinkWith(runWorld, failure);
export const describeFailure = (failure: Failure<Plan>): string => describe(failure, '--standby ');

export async function* search(first: number, seeds: number, isStrict = false): AsyncIterable<Result<Plan>> {
  for (let seed = first; seed < first + seeds; seed++) {
    const plan = drawPlan(seed);
    const outcome = await runWorld(plan);
    const { violation, counts } = apartFromKnown(outcome.violations, outcome.counts, isStrict);
    yield { seed, failure: violation && { plan, violation }, counts };
  }
}
