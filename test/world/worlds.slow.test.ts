/** Runs the whole program on a simulated Pulsar. README.md in this folder explains the worlds and their judges. */
import { expect, it } from 'vitest';
import { KNOWN_FAULTS, knownFault } from './known-faults.js';
import { describeFailure, drawPlan, runWorld, search } from './search.js';

// These worlds are short. worlds.heavy.test.ts has all fixed seeds.
it.each([1, 3, 4])('no judge objects to the world of seed %i', async (seed) => {
  const failures = [];
  for await (const { failure } of search(seed, 1)) failures.push(failure && describeFailure(failure));
  expect(failures).toEqual([undefined]);
});

for (const fault of KNOWN_FAULTS) {
  it(`seed ${fault.seed} still shows a known fault: ${fault.what}`, { timeout: 300_000 }, async () => {
    const plan = drawPlan(fault.seed);
    const { violations } = await runWorld(plan);
    expect(violations.map(({ rule }) => knownFault(plan, violations, rule))).toContain(fault);
  });
}
