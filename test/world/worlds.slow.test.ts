/** Runs the whole program on a simulated Pulsar. README.md in this folder explains the worlds and their judges. */
import { expect, it } from 'vitest';
import { KNOWN_FAULTS, knownFault } from './known-faults.js';
import type { Happening } from './plan/happening.js';
import { describeFailure, drawPlan, runWorld, search, shrink } from './search.js';

async function traceOf(seed: number): Promise<string[]> {
  const lines: string[] = [];
  await runWorld(drawPlan(seed), (line) => lines.push(line));
  return lines;
}

it.each([1, 2, 3, 4, 5, 6])('no judge objects to the world of seed %i', async (seed) => {
  const failures = [];
  for await (const { failure } of search(seed, 1)) failures.push(failure && describeFailure(failure));
  expect(failures).toEqual([undefined]);
});

it('a seed gives the same trace again, also after another world has run', { timeout: 300_000 }, async () => {
  // The first world replicates and kills processes. The second moves a classic topic.
  const kills = ({ kind, trigger }: Happening) => kind === 'killProcess' && trigger === undefined;
  const plans = Array.from({ length: 100 }, (_, i) => drawPlan(i + 1));
  const killing = plans.find(({ mix, happenings }) => !mix.move && !mix.startsLate && happenings.some(kills))?.seed;
  if (killing === undefined) return expect.fail('this test needs a plan that kills a process');
  const traces = [await traceOf(killing), await traceOf(15)];
  expect([await traceOf(killing), await traceOf(15)]).toEqual(traces);
  expect(traces[0]?.some((line) => / p\d has ended$/.test(line))).toBe(true);
  expect(traces[1]?.some((line) => /stores .* of persistent:/.test(line))).toBe(true);
});

for (const fault of KNOWN_FAULTS) {
  it(`seed ${fault.seed} still shows a known fault: ${fault.what}`, { timeout: 300_000 }, async () => {
    const plan = drawPlan(fault.seed);
    const { violations } = await runWorld(plan);
    expect(violations.map(({ rule }) => knownFault(plan, violations, rule))).toContain(fault);
  });
}

it('a shortened schedule violates the same rule, and its description says how to repeat it', {
  timeout: 300_000,
}, async () => {
  // No seed lets its only process hang for ever, because nothing could be replicated then.
  const { seed, mix } = drawPlan(2);
  const usual = { cluster: 'a', topic: mix.topics[0] ?? '', process: 'p1', ms: 0, choice: 0 };
  const happenings = ['roll', 'processHangsForEver', 'produce', 'roll'].map((kind, i) => ({
    ...usual,
    kind,
    atMs: 5_000 * i,
  }));
  const plan = { seed, mix: { ...mix, processes: ['p1'], startsLate: false }, happenings };
  const [violation] = (await runWorld(plan)).violations;
  if (violation === undefined) return expect.fail('this test needs a plan that fails');
  const shortest = await shrink({ plan, violation }, 6);
  expect(shortest.plan.happenings.length).toBeLessThan(plan.happenings.length);
  expect((await runWorld(shortest.plan)).violations).toContainEqual(shortest.violation);
  expect(describeFailure(shortest)).toContain(`--first ${plan.seed} --seeds 1`);
});
