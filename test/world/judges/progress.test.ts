import { expect, it } from 'vitest';
import type { SupervisorStatus } from '../../../src/index.js';
import type { World } from '../world.js';
import { unfinishedWork } from './progress.js';

const topic = 'shop/eu/orders';
const place = { topic, from: 'a', to: 'b', subscription: 'app' };

/** The mirror on `b` has one open message for each time. The direction to `a` was reset at the time 20. */
function worldWith(times: readonly number[], startAt: string): World {
  const entries = times.map((publishedAtMs, i) => ({ position: i + 1, publishedAtMs, payloads: [`m${i}`] }));
  const stored = { ledgers: [{ entries }], cursors: new Map([['app', { markDelete: 0, later: new Map() }]]) };
  return {
    workingDirections: [],
    broken: new Set(),
    mix: { clusters: ['a', 'b'] },
    broker: () => ({ disk: { topics: new Map([[`segment://${topic}/0000-ffff-0`, stored]]) } }),
    record: { causesOf: () => [], resets: [{ topic, from: 'b', to: 'a', startAt, untilMs: 20 }] },
  } as unknown as World;
}

it.each([
  [[5, 6], 'latest', '2', []],
  [[5, 30], 'latest', '1', []],
  [[5, 30], 'latest', '2', ['progress: problem stays']],
  [[5, 30], 'latest', '1,000', ['progress: problem stays']],
  [[30], 'latest', '1', ['progress: problem stays']],
  [[5], 'earliest', '1', ['progress: problem stays']],
])(
  'with messages of the times %j, a reset to %s and a report of %s, the judge finds %j',
  (times, startAt, count, rules) => {
    const cause = `b keeps about ${count} messages that consumers on a will not get`;
    const status = { problems: [{ code: 'standbyKeepsMessages', cause, place }] } as unknown as SupervisorStatus;
    expect(Array.from(unfinishedWork(worldWith(times, startAt), [status]), ({ rule }) => rule)).toEqual(rules);
  },
);
