/** A time to live moves a subscription as a consumer does. It is told from one only where the readings prove it. */
import { expect, it } from 'vitest';
import { UNUSED, type Usage, WatchedSubscription } from '../../../../../src/pulsar/classic/decide/index.js';

const LOOKED = { delivered: 3, departed: 3, published: 9 };
const CONNECTED = { ...LOOKED, departed: 0, hasConsumers: true };
const expiry = (expired: number) => ({ expired, advancedAtMs: 1_000 * expired });

const CASES: readonly (readonly [what: string, consumers: string, readings: readonly Partial<Usage>[]])[] = [
  ['an expiry after a look', 'visited', [LOOKED, { ...LOOKED, ...expiry(2) }]],
  ['several expiries after a look', 'visited', [LOOKED, ...[2, 2, 5].map((all) => ({ ...LOOKED, ...expiry(all) }))]],
  ['a look after an expiry', 'visited', [expiry(2), { ...LOOKED, ...expiry(2) }]],
  ['an expiry while a consumer is connected', 'visited', [CONNECTED, { ...CONNECTED, ...expiry(2) }]],
  ['a look and an expiry before the first reading', 'acknowledged', [{ ...LOOKED, ...expiry(2) }]],
  ['a look and an expiry between two readings', 'acknowledged', [{}, { ...LOOKED, ...expiry(2) }]],
  ['an expiry when a consumer leaves', 'acknowledged', [CONNECTED, { ...LOOKED, ...expiry(2) }]],
  [
    'an expiry after an acknowledgement',
    'acknowledged',
    [
      { ...LOOKED, advancedAtMs: 5 },
      { ...LOOKED, ...expiry(2) },
    ],
  ],
  [
    'an expiry while a consumer acknowledges',
    'acknowledged',
    [CONNECTED, { ...CONNECTED, ...expiry(2), acknowledgedAtMs: 5 }, { ...LOOKED, ...expiry(2) }],
  ],
  [
    'an acknowledgement after an expiry',
    'acknowledged',
    [LOOKED, { ...LOOKED, ...expiry(2) }, { ...LOOKED, ...expiry(2), delivered: 4, departed: 4, advancedAtMs: 9_000 }],
  ],
  ['the same counters after another load', 'acknowledged', [LOOKED, { ...LOOKED, ...expiry(2), published: 1 }]],
];

it.each(CASES)('%s counts as %s', (_, consumers, readings) => {
  const one = new WatchedSubscription('west');
  const stored = { role: undefined, marks: {}, properties: undefined };
  for (const usage of readings) one.noteStatistics(new Map([[0, { ...stored, usage: { ...UNUSED, ...usage } }]]), 0);
  expect(one.facts().consumers).toBe(consumers);
});
