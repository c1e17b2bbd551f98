/** Runs the whole program on a simulated Pulsar. README.md in this folder explains the worlds and their judges. */
import { expect, it } from 'vitest';
import { KNOWN_FAULTS } from './known-faults.js';
import { drawPlan, runWorld } from './search.js';

async function traceOf(seed: number): Promise<string[]> {
  const lines: string[] = [];
  await runWorld(drawPlan(seed), (line) => lines.push(line));
  return lines;
}

it('a seed gives the same trace again, also after another world has run', async () => {
  const [first, other, again] = [await traceOf(3), await traceOf(4), await traceOf(3)];
  expect(again).toEqual(first);
  expect(other).not.toEqual(first);
  expect(first.filter((line) => / p\d has ended$/.test(line)).length).toBeGreaterThan(0);
});

it.for(KNOWN_FAULTS)('seed $seed still shows a known fault: $what', async ({ seed, rules }) => {
  const { violations } = await runWorld(drawPlan(seed));
  expect(rules).toContain(violations[0]?.rule);
});
