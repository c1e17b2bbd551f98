import { expect, it } from 'vitest';
import { SyncPace } from '../../../../../src/pulsar/classic/decide/index.js';

it('a topic is calm 30 s after the last event', () => {
  const pace = new SyncPace(0);
  expect([pace.isCalm(29_999), pace.isCalm(30_000)]).toEqual([false, true]);
  pace.wake(40_000);
  expect([pace.isCalm(69_999), pace.isCalm(70_000)]).toEqual([false, true]);
});

it.each([
  ['a quick', 20, 29_000, true],
  ['a quick', 21, 29_000, false],
  ['a calm', 80, 30_000, true],
  ['a calm', 81, 30_000, false],
])('after %s round with %i messages at %i ms, the topic is calm: %s', (_, messages, atMs, isCalm) => {
  const pace = new SyncPace(0);
  pace.flow(messages, atMs);
  expect(pace.isCalm(31_000)).toBe(isCalm);
});
