import { describe, expect, it } from 'vitest';
import { topicsOn } from './loads.js';
import { MINUTE, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

async function idleTopics(count: number) {
  const stage = newStage(['east', 'west']);
  const names = topicsOn(stage.east, count);
  const replication = stage.east.start();
  await stage.pass(MINUTE);
  return { ...stage, names, replication };
}

describe('the lag of a large cluster', { timeout: 600_000 }, () => {
  it('2,100 idle topics stay healthy', async () => {
    const { pass, replication } = await idleTopics(2_100);
    for (let ms = 0; ms < 3 * MINUTE; ms += 100) {
      await pass(100);
      expect(replication.status().problems).toEqual([]);
    }
  });

  it('among 10,000 topics, no write without wake is older than the lag, and the health is unknown', async () => {
    const { east, west, pass, names, replication } = await idleTopics(10_000);
    const written = names.filter((_, i) => i % 500 === 0);
    for (const name of written) replication.wake(name);
    await pass(10 * SECOND);
    for (const name of written) east.store.produce(name, 'a');
    for (let ageMs = 0; written.some((name) => west.store.data(name).length === 0); ageMs += SECOND) {
      expect(ageMs).toBeLessThan(290 * SECOND);
      expect(east.peerStatus('west')?.lagMs).toBeGreaterThanOrEqual(ageMs);
      expect(replication.status().health).toBe('unknown');
      await pass(SECOND);
    }
  });
});
