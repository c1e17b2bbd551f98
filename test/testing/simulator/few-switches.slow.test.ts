/** A few worlds with switches and failovers, for the gate. switching.heavy.test.ts has the seeds that reach each event. */
import { expect, it } from 'vitest';
import { simulateSwitches } from './switching/index.js';

it('consumers that move between simulated clusters skip no message, and get no more repeats than announced', async () => {
  const events = new Set<string>();
  for (const seed of [1, 2, 3, 4, 5])
    await expect(
      simulateSwitches(seed, (what) => events.add(what)),
      `seed ${seed}`,
    ).resolves.toBeUndefined();
  expect([...events]).toEqual(expect.arrayContaining(['switched', 'failedOver', 'segmentPruned']));
});

it('a message that a refilled topic owes again is no repeat of the switch', async () => {
  const events = new Set<string>();
  await simulateSwitches(9, (what) => events.add(what));
  expect([...events]).toEqual(expect.arrayContaining(['homeRecreated', 'refilledWithAcknowledged']));
});
