import { expect, it } from 'vitest';
import { planWatch, type WatchFacts, type WatchPlan } from '../../../../../src/pulsar/classic/decide/index.js';

const NOW_MS = 100_000;
const rounds = (agoMs: number, more = {}) => [
  { attendedAtMs: NOW_MS - agoMs, isRunning: false, isToCluster: false, ...more },
];
const BUSY: WatchFacts = {
  nowMs: NOW_MS,
  count: 1,
  isCalm: false,
  isLeading: true,
  isBlocked: false,
  hasFailed: false,
  checkedAtMs: NOW_MS - 14_999,
  rounds: rounds(4_499),
};
const CALM = { isCalm: true, count: 4, rounds: rounds(13_499) };
const SLOW = { rounds: rounds(20_000, { isRunning: true }) };

it.each<[string, WatchPlan['statistics'], boolean, Partial<WatchFacts>]>([
  ['a cluster that a round has just read', 'none', false, {}],
  ['every fourth round', 'concurrently', false, { count: 4 }],
  ['a cluster that no round has read', 'none', true, { rounds: rounds(4_500) }],
  ['a cluster that has failed', 'none', true, { hasFailed: true }],
  ['a slow round', 'none', false, SLOW],
  ['a round that is too slow', 'none', true, { ...SLOW, checkedAtMs: NOW_MS - 15_000 }],
  ['consumers on a standby', 'first', true, { isBlocked: true }],
  ['a process that does not lead', 'none', false, { isLeading: false, isBlocked: true, rounds: [] }],
  ['a calm active cluster', 'none', false, CALM],
  ['every twentieth round of a calm active cluster', 'concurrently', false, { ...CALM, count: 20 }],
  ['a calm standby', 'none', false, { ...CALM, count: 20, rounds: rounds(0, { isToCluster: true }) }],
  ['a calm cluster that no round has read', 'concurrently', true, { ...CALM, rounds: rounds(13_500) }],
])('for %s, the follower reads statistics: %s, and refreshes the roles: %s', (_, statistics, refreshesRoles, facts) => {
  expect(planWatch({ ...BUSY, ...facts })).toEqual({ statistics, refreshesRoles });
});

it('a calm topic skips three of four rounds', () => {
  const skips = [4, 5, 6, 7].map((count) => planWatch({ ...BUSY, ...CALM, count }) === undefined);
  expect(skips).toEqual([false, true, true, true]);
});
