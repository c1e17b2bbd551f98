/** Runs the whole program on simulated clusters that replicate classic topics themselves. ../README.md explains the judges. */
import { expect, it } from 'vitest';
import { describeFailure, drawPlan, runWorld, search } from './search.js';

/** In the last one, a source is restored before the audit has ended a comparison. */
const SEEDS = [4, 5, 9, 12, 13, 26, 47, 6_000_024];

/** The events that these seeds must have, so that the judges have something to judge. */
const EVENTS = [
  ...['application:fails over', 'application:comes back', 'isthmus:acknowledges', 'switch:applied', 'switch:refused'],
  ...['trap:consumers come to a standby that has dropped', 'dryRun:skipped', 'dryRun:missing'],
  ...['verify:equal', 'verify:different', 'audit:differs', 'check:names an old broker'],
];

it('no judge objects to the worlds of the fixed seeds', { timeout: 300_000 }, async () => {
  const events = new Set<string>();
  for (const seed of SEEDS) {
    for await (const { failure, counts } of search(seed, 1)) {
      if (failure !== undefined) expect.fail(describeFailure(failure));
      for (const event of counts.keys()) events.add(event);
    }
  }
  expect(EVENTS.filter((event) => !events.has(event))).toEqual([]);
});

it('a seed gives the same trace again', { timeout: 300_000 }, async () => {
  const traces: string[][] = [[], []];
  for (const lines of traces) await runWorld(drawPlan(22), (line) => lines.push(line));
  expect(traces[1]).toEqual(traces[0]);
  expect(traces[0]?.some((line) => / p\d acknowledges .* for billing /.test(line))).toBe(true);
});
