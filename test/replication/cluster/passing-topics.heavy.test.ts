import { queryObjects } from 'node:v8';
import { describe, expect, it } from 'vitest';
import { Pair } from '../../../src/replication/cluster/topics/pair.js';
import { deleteTopic } from '../../../src/replication/index.js';
import { newStage } from './stage.js';

/** It collects the garbage first. */
const livingPairs = () => queryObjects(Pair, { format: 'count' });

describe('topics that come and go', () => {
  it('a replication keeps no deleted topic in memory', async () => {
    const { east, west, pass, settle } = newStage(['east', 'west'], { savesGenerations: true });
    const before = livingPairs();
    const replication = east.start();
    // The first topics lag for some seconds, so that the measurement of the backlogs has begun a round.
    west.isDown = true;
    for (let round = 0; round < 10; round++) {
      const names = Array.from({ length: 50 }, (_, i) => `job-${round}-${i}`);
      for (const name of names) east.produce(east.create(name).name, 'a');
      if (west.isDown) await pass(3_000);
      west.isDown = false;
      await settle(replication.untilAllCopied());
      for (const name of names) {
        for (const { store } of [east, west]) await deleteTopic(store, name);
        replication.wake(name);
      }
      await pass(3_000);
    }
    await pass(120_000);
    expect(livingPairs() - before).toBeLessThan(10);
    expect(replication.status().health).toBe('healthy');
  });
});
