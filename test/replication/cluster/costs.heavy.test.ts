import { describe, expect, it } from 'vitest';
import { busyTopicsAndOutage, heldBytes, idleTopicsAndFailover, topicsOn, topicsOnSlowStore } from './loads.js';
import { newStage } from './stage.js';

describe('the costs of a large cluster', { timeout: 1_800_000 }, () => {
  it('10,000 idle topics stay within the budget, and a failover is healed on all of them', async () => {
    await idleTopicsAndFailover(10_000);
  });

  it('a restore that removes only the last write is healed within 15 s, also if that write is old', async () => {
    const { east, west, pass } = newStage(['east', 'west', 'north']);
    const names = topicsOn(east, 600);
    for (const name of names) east.store.produce(name, 'old');
    east.start();
    await pass(10_000);
    // One of these topics has just had its turn.
    for (const name of ['topic 0', 'topic 300']) {
      const backup = west.store.snapshot();
      east.produce(name, 'new');
      await pass(90_000);
      west.store.restore(backup);
      await pass(15_000);
      expect(west.store.data(name)).toEqual(['old', 'new']);
    }
  });

  it('1,000 busy topics and a peer that is down for ten minutes cost few requests and reports, and do not delay the other peer', async () => {
    await busyTopicsAndOutage(1_000, 10, 10);
  });

  it('more topics than there can be loops are all copied from a store that serves 200 calls in a second', async () => {
    await topicsOnSlowStore(2_500, 200);
  });

  it('more backlogs than there can be loops take turns, within the limit on memory', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const names = topicsOn(east, 1_500);
    const batch = 'x'.repeat(50_000);
    for (const name of names) for (let i = 0; i < 50; i++) east.store.produce(name, batch);
    east.start({}, { west: east.peer('west', { maxBytesPerSecond: 10e6 }) });
    for (let second = 0; second < 30; second++) {
      await pass(1_000);
      expect(heldBytes(east, names, 'west')).toBeLessThanOrEqual(64 * 2 ** 20);
    }
    expect(names.filter((name) => west.store.data(name).length === 0)).toEqual([]);
  });
});
