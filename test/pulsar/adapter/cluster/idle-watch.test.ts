/** The watch of a sleeping topic on the model of a broker, and its care for the subscription. */
import { createLayout } from 'isthmus';
import { expect, it } from 'vitest';
import { IdleWatches } from '../../../../src/pulsar/adapter/cluster/idle-watch.js';
import type { PulsarConnection } from '../../../../src/pulsar/adapter/connection/index.js';
import type { PulsarClient } from '../../../../src/pulsar/adapter/protocol/index.js';
import { sessionRecord } from '../../../../src/supervisor/core/replication/index.js';
import { ModelBroker } from '../model-broker.js';

const SUBSCRIPTION = 'isthmus.b';
const SEGMENT = 'segment://public/default/x/0000-ffff-0';
const IGNORED = { onEntry: () => undefined, onClosed: () => undefined };

/** All topics share one segment. `expiry` is the setting of the brokers in minutes, or `unknown` if it may not be read. */
function source(expiry: number | 'unknown') {
  const broker = new ModelBroker(queueMicrotask);
  broker.create(SEGMENT);
  broker.subscribe(SEGMENT, SUBSCRIPTION);
  const log = broker.topic(SEGMENT);
  const statistics = { requests: 0, backlog: 0, unavailable: [] as number[] };
  const connected: string[] = [];
  const inner = broker.client();
  const subscribe: PulsarClient['subscribe'] = (options, events) => {
    if (options.durable) connected.push(options.subscription);
    return inner.subscribe({ ...options, topic: SEGMENT }, events);
  };
  const segments = [...createLayout({ segments: 1, nowMs: 1 }).segments.values()];
  const openLayoutSession = async () => ({ type: 'opened', session: { close: () => undefined }, first: { segments } });
  const admin = {
    namespacePolicies: async () => ({ type: 'ok', value: {} }),
    brokerConfiguration: async () =>
      expiry === 'unknown'
        ? { type: 'unauthorized', reason: 'only for a super-user' }
        : { type: 'ok', value: { ...NO_LIMITS, subscriptionExpirationTimeMinutes: expiry } },
    async subscriptions() {
      statistics.requests++;
      const one = { backlogs: new Map([[0, statistics.backlog]]), unavailable: statistics.unavailable };
      return { type: 'ok', value: new Map(Array.from(log.stored.cursors.keys(), (name) => [name, one])) };
    },
  };
  const cursors = new Map([[0, sessionRecord(1)]]);
  const state = { onPause: () => undefined, knownCursors: () => cursors };
  const client = { subscribe, openLayoutSession };
  const a = { name: 'a', subscriptionPrefix: 'isthmus', watched: new Map(), client, admin, state };
  const watches = new IdleWatches(a as unknown as PulsarConnection);
  const watch = async (topic = 'public/default/x', destinations = ['b']) => {
    const others = destinations.map((name) => ({ name, state }) as unknown as PulsarConnection);
    return (await watches.watch(topic, others, () => undefined))?.watch;
  };
  return { log, inner, statistics, connected, cursors, watch };
}

const NO_LIMITS = {
  ...{ ttlDurationDefaultInSeconds: 0, maxProducersPerTopic: 0, maxConsumersPerTopic: 0 },
  ...{ maxPublishRatePerTopicInMessages: 0, maxPublishRatePerTopicInBytes: 0 },
};

it.each([0, 'unknown'] as const)('a watch notices a deleted subscription, with the expiry %s', async (expiry) => {
  const { log, watch } = source(expiry);
  const opened = await watch();
  expect(await opened?.isUnchanged()).toBe(true);
  log.unsubscribe(SUBSCRIPTION);
  expect(await opened?.isUnchanged()).toBe(false);
});

it('a watch notices a backlog that its reader does not get, as during an open transaction', async () => {
  const { statistics, watch } = source(0);
  const opened = await watch();
  statistics.backlog = 1;
  expect(await opened?.isUnchanged()).toBe(false);
});

it('a watch notices that the cursors are gone', async () => {
  const { cursors, watch } = source(0);
  const opened = await watch();
  cursors.clear();
  expect(await opened?.isUnchanged()).toBe(false);
});

it('a watch is not confirmed while the statistics of its segment are unavailable', async () => {
  const { statistics, watch } = source(0);
  const opened = await watch();
  statistics.unavailable = [0];
  await expect(opened?.isUnchanged()).rejects.toThrow('the statistics of public/default/x lack segment 0');
});

it.each([
  [0, []],
  ['unknown', [SUBSCRIPTION]],
] as const)('with the expiry %s, a confirmation connects briefly to %j', async (expiry, names) => {
  const { log, connected, watch } = source(expiry);
  await (await watch())?.isUnchanged();
  expect([connected, [...log.subscriptions.values()].flatMap(({ consumers }) => [...consumers]).length]).toEqual([
    names,
    1,
  ]);
});

it('a watch is confirmed while another process has the subscription', async () => {
  const { inner, watch } = source('unknown');
  await inner.subscribe({ topic: SEGMENT, subscription: SUBSCRIPTION, durable: true }, IGNORED);
  expect(await (await watch())?.isUnchanged()).toBe(true);
});

it('a source whose subscriptions are known to expire is not watched, and a destination is', async () => {
  const { statistics, watch } = source(60);
  expect(await watch()).toBeUndefined();
  expect([await (await watch('public/default/y', []))?.isUnchanged(), statistics.requests]).toEqual([true, 0]);
});

it('more than 2,000 topics take turns to ask for their statistics', async () => {
  const { statistics, watch } = source(0);
  const all = [];
  for (let i = 0; i < 2_002; i++) all.push(await watch(`public/default/t${i}`));
  const requests = [];
  for (let round = 0; round < 2; round++) {
    await Promise.all(all.map((one) => one?.isUnchanged()));
    requests.push(statistics.requests);
  }
  expect(requests).toEqual([1_001, 2_002]);
});
