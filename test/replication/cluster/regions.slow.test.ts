import { describe, expect, it } from 'vitest';
import { sampleOf } from '../../support/cases.js';
import { runCourse } from './regions/course.js';
import { KINDS, kindOf } from './regions/kinds.js';

const FIRST_SEED = 6_000;
const SEEDS = Array.from({ length: 24 }, (_, i) => FIRST_SEED + i);

describe('random courses with moving consumers and lost clusters', () => {
  for (const kind of Object.keys(KINDS)) {
    it.each(sampleOf(SEEDS.filter((seed) => kindOf(seed) === kind)))(
      `the ${kind} course %i draws no complaint`,
      async (seed) => {
        const { complaints, counts } = await runCourse(seed);

        expect(complaints).toEqual([]);
        expect(counts.get('consumed messages')).toBeGreaterThan(0);
      },
    );
  }

  it.each([1_100_018, 1_100_021])('the course %i with two nodes in each cluster draws no complaint', async (seed) => {
    const { complaints, counts } = await runCourse(seed, { hasNodes: true });

    expect(complaints).toEqual([]);
    expect(counts.get('messages in which survivors have differed')).toBeGreaterThan(0);
  });

  it.each([
    [9_101_130, 'tokenAt takes the pruned own batches of an earlier life for handled'],
    [9_101_415, 'an origin does not take back a batch that it has deleted, although its tag looks like a fork'],
  ])('in course %i, %s', async (seed) => {
    expect((await runCourse(seed)).complaints).toEqual([]);
  });
});
