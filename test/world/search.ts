/** Runs the worlds of many seeds. */
import { apartFromKnown } from './known-faults.js';
import { drawPlan, type Plan } from './plan/plan.js';
import { runWorld } from './run.js';
import type { AnyPlan, Failure } from './shrink.js';

export { drawPlan } from './plan/plan.js';
export { runWorld } from './run.js';
export { describeFailure, shrink } from './shrink.js';

export interface Result<P extends AnyPlan = Plan> {
  readonly seed: number;
  /** The first violation that no known fault explains. */
  readonly failure: Failure<P> | undefined;
  /** How often each notable event has occurred, and each known fault. */
  readonly counts: ReadonlyMap<string, number>;
}

/** With `isStrict`, known faults are failures too. */
export async function* search(first: number, seeds: number, isStrict = false): AsyncIterable<Result> {
  for (let seed = first; seed < first + seeds; seed++) {
    const plan = drawPlan(seed);
    const outcome = await runWorld(plan);
    const { violation, counts } = apartFromKnown(outcome.violations, outcome.counts, isStrict);
    yield { seed, failure: violation && { plan, violation }, counts };
  }
}
