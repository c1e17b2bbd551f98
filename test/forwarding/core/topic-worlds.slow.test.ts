import { expect, it } from 'vitest';
import { runWorld } from './topic-world.js';

it('two senders store each record once and in order in 20 random worlds with restores', async () => {
  for (let seed = 1; seed <= 20; seed++) expect((await runWorld(seed)).problems, `seed ${seed}`).toEqual([]);
});

it('some world stores a child before its parent if the store does not check the parents', async () => {
  const problems: string[] = [];
  for (let seed = 1; seed <= 20 && problems.length === 0; seed++)
    problems.push(...(await runWorld(seed, (offer) => ({ ...offer, parents: undefined }))).problems);
  expect(problems[0]).toMatch(/"reordered":[1-9]/);
});
