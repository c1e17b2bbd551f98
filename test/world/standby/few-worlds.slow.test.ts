/** A few random worlds with standbys, for the gate. standby.heavy.test.ts has the seeds that reach each event. */
import { expect, it } from 'vitest';
import { describeFailure, drawPlan, runWorld } from './search.js';

it.each([25, 31, 68])('no judge objects to the world of seed %i', { timeout: 300_000 }, async (seed) => {
  const plan = drawPlan(seed);
  const { violations } = await runWorld(plan);
  expect(violations.map((violation) => describeFailure({ plan, violation }))).toEqual([]);
});

it.each([
  [398, ['deleteOriginal', 'excused:quota', 'balance:loss reported']],
  [153, ['deselection:reported', 'deselection:guarded']],
])('the world of seed %i has the events %j, and no judge objects', { timeout: 300_000 }, async (seed, events) => {
  const plan = drawPlan(seed);
  const { violations, counts } = await runWorld(plan);
  expect(violations.map((violation) => describeFailure({ plan, violation }))).toEqual([]);
  expect(events.filter((event) => !counts.has(event))).toEqual([]);
});
