/** Runs the whole program on a simulated Pulsar. README.md in this folder explains the worlds and their judges. */
import { expect, it } from 'vitest';
import { describeFailure, search } from './search.js';

// These worlds are short. worlds.heavy.test.ts has all fixed seeds.
it.each([1, 3, 4])('no judge objects to the world of seed %i', async (seed) => {
  const failures = [];
  for await (const { failure } of search(seed, 1)) failures.push(failure && describeFailure(failure));
  expect(failures).toEqual([undefined]);
});
