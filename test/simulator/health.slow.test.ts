/** The status in the simulator. `npm run simulate -- --health` runs more seeds. */
import { expect, it } from 'vitest';
import { simulateHealth } from './health/index.js';

it('the status is never green while messages are overdue, names every loss, and raises no false alarm', {
  timeout: 300_000,
}, async () => {
  const { failure, counts } = await simulateHealth({ seeds: [7, 12], steps: 12 });
  expect(failure).toBeUndefined();
  const expected = ['state upToDate', 'state behind', 'state unknown', 'problem messagesLost', 'problem stalled'];
  expect(expected.filter((what) => !counts.has(what))).toEqual([]);
});

it('entries that were copied just before a crash, and have expired since, are no certain loss', async () => {
  const { failure, counts } = await simulateHealth({ seeds: [77120000], steps: 6 });
  expect([failure, counts.has('problem messagesMaybeLost')]).toEqual([undefined, true]);
});

it('entries that expire while a read waits are not lost in silence if that read then fails', async () => {
  const { failure, counts } = await simulateHealth({ seeds: [9060], steps: 6 });
  expect([failure, counts.has('expire')]).toEqual([undefined, true]);
});
