import { expect, it } from 'vitest';
import { createLayout, RateBudget, type RateBudgetOptions } from '../../../src/replication/index.js';
import { newStage } from './stage.js';

/** A clock whose `wait` lets its time pass at once. */
function newClock() {
  const clock = {
    waitedMs: 0,
    offsetMs: 5_000_000,
    now: () => clock.offsetMs + clock.waitedMs,
    async wait(ms: number) {
      await Promise.resolve();
      clock.waitedMs += ms;
    },
  };
  return clock;
}

/** Pays for one batch, as a segment does. */
function pay(budget: RateBudget, key: string, bytes = 1_000, messages = 1): Promise<void> {
  return new Promise((resolve) => {
    budget.acquire(key, { bytes, messages }, () => {
      budget.release(key);
      resolve();
    });
  });
}

it.each([{ bytesPerSecond: 1_000 }, { messagesPerSecond: 1 }])(
  'a budget of %o grants one such batch in each second, in the order of the requests',
  async (rate) => {
    const clock = newClock();
    const budget = new RateBudget({ ...rate, wait: clock.wait, now: clock.now });
    const order: string[] = [];
    await Promise.all(['a', 'b', 'c', 'd'].map((key) => pay(budget, key).then(() => order.push(key))));
    expect(order).toEqual(['a', 'b', 'c', 'd']);
    expect(clock.waitedMs).toBe(3_000);
  },
);

it('a budget grants no request that was released while it waited', async () => {
  const clock = newClock();
  const budget = new RateBudget({ bytesPerSecond: 1_000, wait: clock.wait, now: clock.now });
  const granted: string[] = [];
  await pay(budget, 'a');
  budget.acquire('b', { bytes: 1_000, messages: 1 }, () => granted.push('b'));
  budget.release('b');
  await pay(budget, 'c');
  expect([granted, clock.waitedMs]).toEqual([[], 1_000]);
});

it('a clock that is set back by an hour does not make a budget wait longer', async () => {
  const clock = newClock();
  const budget = new RateBudget({ bytesPerSecond: 1_000, wait: clock.wait, now: clock.now });
  await pay(budget, 'a');
  clock.offsetMs -= 3_600_000;
  await pay(budget, 'a');
  expect(clock.waitedMs).toBe(1_000);
});

it('a budget whose `wait` rejects leaves no request waiting', async () => {
  const budget = new RateBudget({ bytesPerSecond: 1, wait: () => Promise.reject(new Error('aborted')), now: () => 0 });
  await expect(Promise.all([pay(budget, 'a'), pay(budget, 'b')])).resolves.toHaveLength(2);
});

it('a budget that is used up for ten minutes reports a utilisation of 1', async () => {
  const clock = newClock();
  const budget = new RateBudget({ bytesPerSecond: 1_000, wait: clock.wait, now: clock.now });
  expect(budget.report()).toEqual({ utilisation: 0 });
  while (clock.waitedMs < 600_000) await pay(budget, 'a');
  expect(budget.report().utilisation).toBeCloseTo(1);
});

it.each([
  [{ bytesPerSecond: 0 }, 'bytesPerSecond'],
  [{ wait: undefined }, 'options.wait'],
  [{ now: 7 }, 'options.now'],
])('a budget refuses the option %o', (wrong, name) => {
  const { wait, now } = newClock();
  expect(() => new RateBudget({ wait, now, ...wrong } as RateBudgetOptions)).toThrow(name);
});

it('a budget keeps no timer after the end of its replication, so that the process can exit', async () => {
  const { east, west, time, pass } = newStage(['east', 'west']);
  east.create('orders', createLayout({ segments: 1, buckets: 1, nowMs: 1 }));
  west.create('orders', createLayout({ segments: 2, buckets: 1, nowMs: 1 }));
  const batch = Array.from({ length: 100 }, (_, i) => `key${i}`).join(',');
  for (let i = 0; i < 5; i++) east.produce('orders', batch);
  east.start({ budget: new RateBudget({ messagesPerSecond: 1, wait: time.wait, now: () => time.nowMs }) });
  await pass(2_000);
  expect(east.peerStatus('west')?.throttledMs).toBeGreaterThan(0);
  east.stop();
  await pass(500);
  expect(time.nextAtMs).toBeUndefined();
});
