/**
 * A copy and an idle minute need no more calls on an old topic than on a young one. Their bytes grow at most linearly. So do the
 * calls of a first start, and what it fetches of the whole topic.
 */
import { describe, expect, it } from 'vitest';
import { onPulsar } from './on-pulsar.js';
import { onStorage } from './on-storage.js';
import { firstStartCost, steadyCosts } from './scenes.js';
import type { OnStage } from './stage.js';

const STAGES: [string, OnStage][] = [
  ['the simulated Pulsar', onPulsar],
  ['a storage', onStorage],
];

describe.each(STAGES)('on %s', (_, onStage) => {
  it('a first start does not fetch a list of all segments for each sealed one', async () => {
    const young = await firstStartCost(onStage, 10);
    const old = await firstStartCost(onStage, 100);
    expect(young.topicBytes).toBeGreaterThan(0);
    // The square would be 100 times as much.
    for (const name of ['calls', 'topicBytes'] as const) expect(old[name], name).toBeLessThan(12 * young[name]);
  });

  it.each([
    ['replication', {}],
    ['replication with a synced subscription and the audit', { syncs: true, audits: true }],
  ])('%s makes as many calls with 100 sealed segments as with 10', async (_, settings) => {
    const young = await steadyCosts(onStage, 10, settings);
    const old = await steadyCosts(onStage, 100, settings);
    for (const minute of ['copy', 'idle'] as const) {
      // Timers fall differently into a minute. One call for each further segment would be 90 more.
      expect(old[minute].calls, `calls of ${minute}`).toBeLessThan(1.05 * young[minute].calls + 30);
      expect(old[minute].sealedCalls - young[minute].sealedCalls, `sealed calls of ${minute}`).toBeLessThan(10);
      expect(old[minute].bytes, `bytes of ${minute}`).toBeLessThan(10 * young[minute].bytes);
    }
  });
});
