/** Each value of `ISTHMUS_SEED` gives 1,000 other worlds. */
import { expect, it } from 'vitest';
import { runGrowingWorld } from './growing-world.js';
import { runWorld } from './topic-world.js';

const first = 1_000 * Number(process.env.ISTHMUS_SEED ?? 1);

it.each(Array.from({ length: 10 }, (_, i) => first + 100 * i))(
  'two senders store each record once and in order in the 100 random worlds from the seed %i',
  async (from) => {
    let restores = 0;
    for (let seed = from; seed < from + 100; seed++) {
      const world = await runWorld(seed);
      expect(world.problems, `seed ${seed}`).toEqual([]);
      restores += world.restores;
    }
    expect(restores).toBeGreaterThan(200);
  },
  600_000,
);

it('no record is lost or stored twice in 1,000 random first starts during which partitions are added', async () => {
  for (let seed = first; seed < first + 1_000; seed++)
    expect(await runGrowingWorld(seed), `seed ${seed}`).toEqual({ lost: 0, doubled: 0 });
}, 600_000);
