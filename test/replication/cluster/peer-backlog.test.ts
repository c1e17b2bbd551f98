import { describe, expect, it } from 'vitest';
import { topicsOn } from './loads.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { fail, hang, MINUTE, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

const NONE = { batches: 0, bytes: 0, oldestAtMs: undefined };

async function started(topics: number, storeOptions: MemoryStoreOptions<string> = {}) {
  const stage = newStage(['east', 'west'], storeOptions);
  const names = topicsOn(stage.east, topics);
  const replication = stage.east.start();
  await stage.pass(5 * SECOND);
  return { ...stage, names, replication, backlog: () => stage.east.peerStatus('west')?.backlog };
}

describe('the backlog of a peer', () => {
  it('is undefined if the store has no backlog', async () => {
    const { backlog } = await started(2, { without: ['backlog'] });
    expect(backlog()).toBeUndefined();
  });

  it('sums the writes of an outage, also those without wake, and is 0 after their copy', async () => {
    const { east, west, pass, time, backlog } = await started(3);
    west.isDown = true;
    await pass(10 * SECOND);
    const oldestAtMs = time.nowMs;
    east.produce('topic 0', 'ab');
    expect(backlog()).toBeUndefined();
    await pass(SECOND);
    for (const batch of ['c', 'de']) east.store.produce('topic 1', batch);
    await pass(3 * SECOND);
    expect(backlog()).toEqual({ batches: 3, bytes: 5, oldestAtMs });
    west.isDown = false;
    await pass(10 * SECOND);
    expect(backlog()).toEqual(NONE);
  });

  it('of 1,000 topics is never a part, is whole after 22 s, and stays known', async () => {
    const { east, west, pass, names, backlog } = await started(1_000);
    west.isDown = true;
    await pass(10 * SECOND);
    for (const name of names) east.produce(name, 'a');
    for (let second = 1; second < 100; second++) {
      await pass(SECOND);
      expect(second < 22 ? [undefined, 1_000] : [1_000]).toContain(backlog()?.batches);
    }
  }, 60_000);

  it('stays known under a steady load that the peer keeps up with', async () => {
    const { east, pass, names, backlog } = await started(20);
    east.to('west').delayMs = 150;
    for (let tick = 0; tick < 100; tick++) {
      east.produce(names[tick % names.length] as string, 'a');
      await pass(100);
      expect(east.peerStatus('west')?.topics.copying).toBeGreaterThan(0);
      expect(backlog()).toBeDefined();
    }
  });

  it('follows a steady load that the link cannot carry', async () => {
    const { east, west, pass, backlog } = await started(1);
    east.start({}, { west: east.peer('west', { maxBytesPerSecond: 5_000 }) });
    for (let second = 0; second < 40; second++) {
      for (let i = 0; i < 10; i++) east.produce('topic 0', 'x'.repeat(1_000));
      await pass(SECOND);
    }
    const unconfirmed = 400 - (east.peerStatus('west')?.verbatim.copies ?? 0);
    expect(400 - west.store.data('topic 0').length).toBeGreaterThan(150);
    // A count can be 6 s old.
    expect(Math.abs((backlog()?.batches ?? 0) - unconfirmed)).toBeLessThanOrEqual(60);
  });

  it.each([
    ['a count fails', (call: string) => call === 'backlog' && fail('down'), 10 * SECOND],
    ['a count hangs for a minute', (call: string) => call === 'backlog' && hang(), MINUTE + 10 * SECOND],
    ['a quiet topic cannot be read', (_: string, topic?: string) => topic === 'topic 1' && fail('down'), 2 * SECOND],
    ['the topics cannot be listed', (call: string) => call === 'listTopics' && fail('down'), 2 * SECOND],
  ])('becomes undefined if %s', async (_, fault, afterMs) => {
    const { east, west, pass, backlog } = await started(2);
    west.isDown = true;
    east.produce('topic 0', 'a');
    await pass(10 * SECOND);
    expect(backlog()?.batches).toBe(1);
    east.store.before = fault;
    await pass(afterMs);
    expect(backlog()).toBeUndefined();
  });
});
