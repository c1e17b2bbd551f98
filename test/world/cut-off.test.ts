import { expect, it } from 'vitest';
import { Dice } from './machine/dice.js';
import { drawMix } from './plan/mix.js';
import { runWorld } from './run.js';

it('a process that reaches only the source gives its segments to one that reaches both clusters', {
  timeout: 120_000,
}, async () => {
  const topic = 'shop/eu/orders';
  const mix = {
    ...drawMix(new Dice(1, 'mix')),
    ...{ clusters: ['a', 'b'], directions: [['a', 'b'] as const], topics: [topic], segments: { a: 2, b: 2 } },
    ...{ processes: ['p1', 'p2'], hasNearClusters: false, sleepAfterMs: undefined, startsLate: false },
    ...{ consumer: undefined, follows: false, audit: false },
  };
  const usual = { topic, process: 'p1', ms: 100, choice: 11 };
  const happenings = [
    { ...usual, atMs: 20_000, kind: 'routeIsBlockedForEver', cluster: 'b' },
    { ...usual, atMs: 25_000, kind: 'produce', cluster: 'a' },
  ];
  expect((await runWorld({ seed: 2, mix, happenings })).violations).toEqual([]);
});
