import { expect, it } from 'vitest';
import { LOSSES } from './losses.js';
import { drawPlan, has } from './plan.js';

const plans = Array.from({ length: 1_000 }, (_, i) => drawPlan(i + 1));

it('a random restore is the only loss of its world, and the retention exceeds the age of its backup', () => {
  const restoring = plans.filter((plan) => has(plan, 'restore'));
  expect(restoring.length).toBeGreaterThan(40);
  for (const { mix, happenings } of restoring) {
    const losses = happenings.filter(({ kind }) => kind in LOSSES);
    const minutes = mix.policies.retention?.retentionTimeInMinutes ?? 0;
    expect(losses.map(({ ms }) => minutes === -1 || ms < minutes * 60_000)).toEqual([true]);
  }
});

it('three worlds in four lose no data, and each kind of loss still occurs', () => {
  const kinds = Object.keys(LOSSES);
  expect(plans.filter((plan) => has(plan, ...kinds)).length).toBeLessThan(plans.length / 4);
  expect(kinds.filter((kind) => !plans.some((plan) => has(plan, kind)))).toEqual([]);
});
