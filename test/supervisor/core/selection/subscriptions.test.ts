import { expect, it } from 'vitest';
import { coverageOf } from '../../../../src/pulsar/adapter/check/subscriptions.js';
import { parseConfig } from '../../../../src/pulsar/cli/config/index.js';
import { uncoveredFindings } from '../../../../src/supervisor/core/health/index.js';
import {
  coverOf,
  isSelectable,
  listedSubscriptions,
  retryTopicFinder,
} from '../../../../src/supervisor/core/selection/index.js';

it.each<[readonly string[] | undefined, string, string]>([
  [['billing'], 'billing', 'listed'],
  [['billing'], 'fraud', 'unlisted'],
  [['*'], 'team/fraud', 'listed'],
  [['*', '!test-*'], 'test-1', 'excluded'],
  [['!test-*', 'test-1'], 'test-1', 'listed'],
  [['!*', 'shop-*'], 'shop-1', 'listed'],
  [['a*', '!*a'], 'aa', 'excluded'],
  [['a', '!a'], 'a', 'excluded'],
  [['!test'], 'billing', 'unlisted'],
  [['!odd'], '!odd', 'listed'],
  [[], 'billing', 'excluded'],
  [undefined, 'billing', 'unlisted'],
])('with the setting %j, the subscription %s is %s', (entries, name, cover) => {
  expect(coverOf(entries, name)).toBe(cover);
});

it('a named subscription is listed before it exists, and a pattern lists only those that are found', () => {
  expect(listedSubscriptions(['billing', 'shop-*', '!shop-2'], ['shop-1', 'shop-2', 'x'])).toEqual([
    'billing',
    'shop-1',
  ]);
});

it('no pattern selects the subscriptions of isthmus or of the brokers', () => {
  const names = [
    'own.b',
    'own.audit.to-b',
    'other.audit.from-a',
    'pulsar.repl.b',
    'pulsar.dedup',
    '__compaction',
    '__app',
    'owner',
  ];
  expect(names.filter((name) => isSelectable(name, 'own'))).toEqual(['__app', 'owner']);
});

it('retry and dead-letter topics are found in each form of their names', () => {
  const own = ['t/n/a-b-c-d-RETRY', 't/n/a-b-c-d-DLQ', 't/n/a-b-partition-3-c-d-DLQ', 't/n/c-d-RETRY'];
  const find = retryTopicFinder([...own, 't/n/a-b-e-RETRY', 't/n/a-c-d-RETRY', 't/m/c-d-RETRY', 't/n/a-b-c-d']);
  expect(find('t/n/a-b', ['c-d'])).toEqual(own);
});

it('any number of uncovered subscriptions of a namespace is one short line', () => {
  const all = Array.from({ length: 6_000 }, (_, i) => ({ topic: `t/n/x${i % 499}`, subscription: `s${i % 12}` }));
  expect(uncoveredFindings(all)).toMatchObject([
    {
      place: { namespace: 't/n' },
      what: expect.stringMatching(
        /^not covered: the subscription s0 of t.n.x0 and 498 more topics, .{0,600}, and 2 more$/,
      ),
    },
  ]);
});

it.each(['[billing, !fraud]', '[*]'])('the list %s, which YAML does not read as text, is refused', (list) => {
  const cluster = (port: number) =>
    `{ serviceUrls: 'pulsar://localhost:${port}', adminUrls: 'http://localhost:${port + 1}' }`;
  const text = `clusters: { a: ${cluster(1)}, b: ${cluster(3)} }\nclassicTopics:\n  t/n/x:\n    subscriptions: ${list}\n`;
  expect(() => parseConfig(text, 'isthmus.yaml')).toThrow(/quotes/);
});

it.each([
  ['t/n/orders', [{ topic: 't/n/orders', subscription: 'fraud' }, { topic: 't/n/orders-billing-RETRY' }]],
  ['t/n/*', [{ topic: 't/n/orders', subscription: 'fraud' }]],
])(
  'with subscriptions on the scalable topics %s, the uncovered ones and their retry topics are named',
  (entry, expected) => {
    const cluster = (host: string) => ({ serviceUrls: [`pulsar://${host}:6650`], adminUrls: [`http://${host}:8080`] });
    const file = {
      clusters: { a: cluster('a'), b: cluster('b') },
      topics: { [entry]: { subscriptions: ['billing'] } },
    };
    const uncoveredOn = coverageOf(
      parseConfig(JSON.stringify(file), 'isthmus.json'),
      ['t/n/orders-billing-RETRY'],
      false,
    );
    expect(uncoveredOn('t/n/orders', ['billing', 'fraud'])).toEqual(expected);
  },
);
