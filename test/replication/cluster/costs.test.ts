import { describe, expect, it } from 'vitest';
import {
  busyTopicsAndOutage,
  heldBytes,
  idleTopicsAndFailover,
  quietTopicBesideBacklogs,
  slowDown,
  topicsOn,
  topicsOnSlowStore,
} from './loads.js';
import { newStage } from './stage.js';

describe('the costs of a cluster', () => {
  it('idle topics stay within the budget of calls and requests, and a failover is healed on all of them', async () => {
    await idleTopicsAndFailover(100);
  });

  it('the reads of open loops count against the budget of the polls', async () => {
    const { east, pass } = newStage(['east', 'west', 'north']);
    const names = topicsOn(east, 3);
    east.start();
    await pass(10_000);
    for (const name of names) east.produce(name, 'a');
    // The loops have stored their progress by then, and stay open for three seconds.
    await pass(1_500);
    const polls = () => (east.store.calls.get('facts') ?? 0) + (east.store.calls.get('read') ?? 0);
    const before = polls();
    await pass(1_000);
    expect(polls() - before).toBeGreaterThan(0);
    // The budget is 70 calls in a second. The rest is for the loops' own checks.
    expect(polls() - before).toBeLessThanOrEqual(90);
  });

  it('a peer that is down costs few requests and reports and no memory, and does not delay the other peer', async () => {
    await busyTopicsAndOutage(20, 1, 2);
  });

  it.each([100_000, 1_000_000])(
    'a quiet topic passes 100 backlogs of batches of %i bytes within a second',
    async (bytes) => {
      expect(await quietTopicBesideBacklogs(100, bytes)).toBeLessThanOrEqual(64 * 2 ** 20);
    },
  );

  it.each([200, 40])(
    'a store that serves %i calls in a second gets few calls at a time, and all topics are copied',
    async (rate) => {
      await topicsOnSlowStore(100, rate);
    },
  );

  it('loops that are open when the store becomes slow come to rest, and leave the store to a new topic', async () => {
    const { east, west, pass, time } = newStage(['east', 'west']);
    const names = topicsOn(east, 200);
    east.start();
    await pass(5_000);
    for (const name of names) east.produce(name, 'first');
    await pass(500);
    slowDown(east, time, 30);
    for (const name of names) east.produce(name, 'second');
    await pass(400_000);
    east.create('new');
    east.produce('new', 'a');
    await pass(25_000);
    expect(west.store.data('new')).toEqual(['a']);
  });

  it('a write to each of many topics lets timers run before all their loops have begun', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const names = topicsOn(east, 300);
    east.start();
    await pass(30_050);
    for (const name of names) east.produce(name, 'new');
    const copied = () => names.filter((name) => west.store.data(name).length > 0).length;
    await pass(0);
    expect(copied()).toBe(32);
    await pass(20);
    expect(copied()).toBe(300);
  });

  it('topics that wait for their first loop need no read of their ends', async () => {
    const { east, pass } = newStage(['east', 'west']);
    topicsOn(east, 400);
    east.start();
    await pass(2_000);
    expect(east.peerStatus('west')?.topics.caughtUp).toBe(400);
    expect(east.store.calls.get('lastPosition')).toBeUndefined();
  });

  it('a dead or paused peer costs no reads', async () => {
    const { east, west, pass, settle } = newStage(['east', 'west', 'north']);
    const names = topicsOn(east, 5);
    const replication = east.start();
    await pass(1_000);
    west.isDown = true;
    await settle(replication.pause('north'));
    await pass(10_000);
    const reads = east.store.calls.get('read');
    for (const name of names) east.produce(name, 'a');
    await pass(60_000);
    expect(east.store.calls.get('read')).toBe(reads);
  });

  it.each([3_000, 90_000, 500_000])(
    'the limit on memory holds for batches of %i bytes, and a slow peer starves no other',
    async (bytes) => {
      const { east, west, north, pass } = newStage(['east', 'west', 'north']);
      const names = topicsOn(east, 40);
      const batch = 'x'.repeat(bytes);
      for (const name of names) for (let i = 0; i < 5; i++) east.store.produce(name, batch);
      east.to('west').delayMs = 100;
      east.start({ maxBytesInFlight: 400_000 });
      await pass(1_000);
      expect(names.flatMap((name) => north.store.data(name)).length).toBe(200);
      for (let i = 0; i < 50; i++) {
        expect(heldBytes(east, names, 'west')).toBeLessThanOrEqual(bytes > 100_000 ? bytes + 256 : 200_000);
        await pass(1_000);
      }
      expect(names.flatMap((name) => west.store.data(name)).length).toBe(200);
    },
  );

  it('a call that waits for the rate of its link is not overdue', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const names = topicsOn(east, 10);
    for (const name of names) for (let i = 0; i < 200; i++) east.store.produce(name, 'x'.repeat(1_000));
    east.start({}, { west: east.peer('west', { maxBytesPerSecond: 5_000 }) });
    await pass(300_000);
    expect(names.flatMap((name) => west.store.data(name)).length).toBeCloseTo(1_500, -2);
    expect(east.reports).toEqual([]);
  });

  it('a store that is down draws few reports, however many topics it has', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const names = topicsOn(east, 50);
    east.start();
    await pass(1_000);
    east.store.before = () => Promise.reject(new Error('down'));
    for (const name of names) east.produce(name, 'a');
    await pass(50_000);
    expect(east.reports.length).toBeLessThanOrEqual(15);
    expect(east.replication.status().health).toBe('unhealthy');
    east.store.before = undefined;
    await pass(15_000);
    expect(names.flatMap((name) => west.store.data(name)).length).toBe(50);
    expect(east.replication.status().health).toBe('healthy');
  });
});
