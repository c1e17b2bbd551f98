/** Runs a few worlds with Pulsar's own replicator. standby.heavy.test.ts has the seeds that reach each event. */
import { expect, it } from 'vitest';
import { describeFailure, drawPlan, runWorld, search } from './search.js';

it.each([2, 5, 8])('no judge objects to the standby world of seed %i', async (seed) => {
  const failures = [];
  for await (const { failure } of search(seed, 1)) failures.push(failure && describeFailure(failure));
  expect(failures).toEqual([undefined]);
});

it('a seed gives the same trace again', { timeout: 300_000 }, async () => {
  const traces: string[][] = [[], []];
  for (const lines of traces) await runWorld(drawPlan(25), (line) => lines.push(line));
  expect(traces[1]).toEqual(traces[0]);
  expect(traces[0]?.some((line) => / p\d acknowledges .* for billing /.test(line))).toBe(true);
});
