/** Broken adapters must fail the suite of `LoadSource`, each with the rule that it breaks. */
import { type LoadSourceSetup, testLoadSource } from 'isthmus/testing';
import { expect, it } from 'vitest';
import type { SegmentLoad } from '../../src/replication/convergence/index.js';
import type { LoadSource } from '../../src/supervisor/ports/index.js';
import { verdictOf } from '../support/verdict.js';

const nowMs = 1_700_000_000_000;

const LOAD: SegmentLoad = { msgRateIn: 1.5, bytesRateIn: 0, msgRateOut: 0, bytesRateOut: 3, changedAtMs: nowMs };

function loads(change: (good: LoadSource, consumers: ReadonlyMap<string, number>) => LoadSource): LoadSourceSetup {
  const consumers = new Map<string, number>();
  const read = async () => ({ loads: new Map([[0, LOAD]]), consumers: Math.max(0, ...consumers.values()) });
  return {
    source: change({ read }, consumers),
    segmentIds: [0, 1],
    connect: (name, count) => void consumers.set(name, count),
    patienceMs: 100,
  };
}

const loaded =
  (segmentId: number, load: Partial<SegmentLoad>) =>
  (good: LoadSource): LoadSource => ({
    read: async () => ({ ...(await good.read()), loads: new Map([[segmentId, { ...LOAD, ...load }]]) }),
  });

it.each<[string, Parameters<typeof loads>[0], RegExp]>([
  ['of a missing segment', loaded(7, {}), /segment 7 has a load, but does not exist/],
  ['that are not numbers', loaded(1, { msgRateOut: Number.NaN }), /segment 1 has a load of \[1.5,0,NaN,3/],
  ['below 0', loaded(0, { bytesRateIn: -1 }), /segment 0 has a load of \[1.5,-1,0,3/],
  [
    'with one consumer too many',
    ({ read }) => ({ read: async () => ({ ...(await read()), consumers: (await read()).consumers + 1 }) }),
    /a topic without consumers reports consumers/,
  ],
  [
    'with the consumers of all subscriptions',
    ({ read }, consumers) => ({
      read: async () => ({ ...(await read()), consumers: [...consumers.values()].reduce((sum, one) => sum + one, 0) }),
    }),
    /the subscription with the most consumers has 3, but the topic reports another number/,
  ],
  [
    'with the consumers of only one subscription',
    ({ read }, consumers) => ({ read: async () => ({ ...(await read()), consumers: consumers.get('x') ?? 0 }) }),
    /the subscription with the most consumers has 3, but the topic reports another number/,
  ],
])('the LoadSource suite rejects loads %s', async (_, change, rule) => {
  expect(await verdictOf((test) => testLoadSource(() => loads(change), test))).toMatch(rule);
});

it('the LoadSource suite accepts a correct implementation', async () => {
  expect(await verdictOf((test) => testLoadSource(() => loads((good) => good), test))).toBe('accepted');
});
