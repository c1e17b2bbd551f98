/**
 * Plans that were made ahead, for example on another thread. `planSends` is pure, so a plan for equal input is the one that it would
 * return. Any other is ignored, and the order of the sends never depends on it.
 */
import type { Entry } from '../../../../modules/entry/index.js';
import { type Plan, type PlanInput, planSends } from './plan-sends.js';

export class PreparedPlans {
  /** The batches that the latest permit covers, as they will probably be planned. */
  expected: PlanInput[] = [];
  private readonly plans = new Map<Entry, { readonly input: PlanInput; readonly plan: Plan }>();

  add(input: PlanInput, plan: Plan): void {
    if (this.expected.includes(input)) this.plans.set(input.entry, { input, plan });
  }

  planOf(input: PlanInput): Plan {
    const known = this.plans.get(input.entry);
    return known !== undefined && isSame(known.input, input) ? known.plan : planSends(input);
  }

  clear(): void {
    this.expected = [];
    this.plans.clear();
  }
}

/** The path follows from the other members. */
function isSame(a: PlanInput, b: PlanInput): boolean {
  return (Object.keys(b) as (keyof PlanInput)[]).every((name) => name === 'path' || a[name] === b[name]);
}
