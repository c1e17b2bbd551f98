/** Runs a few worlds with Pulsar's own replicator. standby.heavy.test.ts has the seeds that reach each event. */
import { expect, it } from 'vitest';
import { describeFailure, search } from './search.js';

it.each([2, 5, 8])('no judge objects to the standby world of seed %i', async (seed) => {
  const failures = [];
  for await (const { failure } of search(seed, 1)) failures.push(failure && describeFailure(failure));
  expect(failures).toEqual([undefined]);
});
