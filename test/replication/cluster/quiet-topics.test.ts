import { describe, expect, it } from 'vitest';
import { newStage } from './stage.js';

/** West has one message of each topic, and no topic counts as recently written. `replica` has none of them. */
async function quietTopics(count: number) {
  const stage = newStage(['east', 'west']);
  const { east, west, time } = stage;
  const names = Array.from({ length: count }, (_, i) => east.store.create(`topic ${i}`).name);
  const replica = west.store.snapshot();
  for (const name of names) east.store.produce(name, 'old');
  const timers = { count: 0 };
  const wait = (ms: number) => {
    timers.count++;
    return time.wait(ms);
  };
  east.start({ wait, maxReplicaLagMs: 0 });
  await stage.pass(80_000);
  return { ...stage, names, replica, timers };
}

describe('quiet topics', () => {
  it('share one timer', async () => {
    const { pass, timers } = await quietTopics(300);
    const before = timers.count;
    await pass(60_000);
    expect((timers.count - before) / 60).toBeLessThanOrEqual(20);
  });

  // A check of 1,000 topics in turn takes 20 s.
  it('are checked in turn, but a failover is found at once in a recently written topic, and then in all', async () => {
    const { east, west, pass, names, replica } = await quietTopics(1_000);
    const lacking = () => names.filter((name) => `${west.store.data(name)}` !== `${east.store.data(name)}`);
    // The turn cannot be near both of these topics.
    for (const name of ['topic 0', 'topic 500']) {
      const before = west.store.snapshot();
      east.produce(name, 'new');
      await pass(20_000);
      west.store.restore(before);
      await pass(3_500);
      expect(lacking()).toEqual([]);
    }

    await pass(15_000);
    west.store.restore(replica);
    await pass(8_000);
    expect(lacking().length).toBe(0);
  });
});
