/** Each value of `ISTHMUS_SEED` gives 1,000 other worlds. */
import { expect, it } from 'vitest';
import { runServiceWorld } from './service-world/world.js';

const first = 1_000 * Number(process.env.ISTHMUS_SEED ?? 1);

it.each(Array.from({ length: 10 }, (_, i) => first + 100 * i))(
  'the loop keeps its promises in the 100 worlds with limited services from the seed %i',
  async (from) => {
    for (let seed = from; seed < from + 100; seed++) expect(await runServiceWorld(seed), `seed ${seed}`).toEqual([]);
  },
  600_000,
);
