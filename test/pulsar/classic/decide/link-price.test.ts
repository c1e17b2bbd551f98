import { expect, it } from 'vitest';
import { linkPrice, type PricedTopic } from '../../../../src/pulsar/classic/decide/index.js';

const SETTINGS = { auditIntervalSeconds: 30 };
const BUSY = 5_000_000;

/** `rates` has what each cluster produces, in bytes for each second. Each replicates to the others. */
function topicOf(audit: PricedTopic['audit'], rates: Record<string, number>, isSynced = true): PricedTopic {
  const trafficOf = (name: string, rate: number) => ({
    ...{ partitions: 1, entryBytes: 50_000 },
    sent: new Map(Object.keys(rates).flatMap((to) => (to === name ? [] : [[to, rate] as const]))),
  });
  return {
    audit,
    isSynced,
    traffic: new Map(Object.entries(rates).map(([name, rate]) => [name, trafficOf(name, rate)])),
  };
}

it.each([
  ['positions', { a: BUSY, b: 0 }, undefined, ['b', 0, 0]],
  [true, { a: BUSY, b: 0 }, undefined, ['b', 0, 1]],
  [true, { a: 0, b: BUSY }, undefined, ['a', 0, 1]],
  [true, { a: BUSY, b: 0 }, 'a', ['a', 1, 2]],
  ['positions', { a: BUSY, b: 0 }, 'a', ['a', 1, 3]],
  ['positions', { a: BUSY, b: BUSY / 2 }, undefined, ['b', 1, 2]],
] as const)(
  'audit: %s with the producers %j and nearCluster %s costs %j times the traffic',
  (audit, rates, nearCluster, expected) => {
    const price = linkPrice([topicOf(audit, rates)], { ...SETTINGS, nearCluster });
    const ratio = (bytes = Number.NaN) => Math.round((10 * bytes) / (price?.replicationBytes ?? 0)) / 10;
    expect([price?.beside, ratio(price?.syncingBytes), ratio(price?.auditBytes)]).toEqual(expected);
  },
);

it('a topic without traffic costs its polls, and a longer interval makes those of the audit cheaper', () => {
  const priceAt = (auditIntervalSeconds: number) =>
    linkPrice([topicOf(true, { a: 0, b: 0 })], { auditIntervalSeconds });
  expect(priceAt(30)?.syncingBytes).toBeGreaterThan(0);
  expect(priceAt(30)?.auditBytes).toBeGreaterThan(0);
  expect(priceAt(30)?.auditBytes).toBe(2 * (priceAt(60)?.auditBytes ?? 0));
});

it('a topic that is not replicated has no price', () => {
  expect(linkPrice([topicOf(true, { a: BUSY })], SETTINGS)).toBeUndefined();
});
