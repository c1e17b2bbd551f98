/** Tests which evidence the adapter takes from a broker's answers. Each test chooses the statistics. */
import { expect, it } from 'vitest';
import {
  PulsarAdmin,
  type PulsarClient,
  pulsarSubscriptions,
  type StateTopic,
} from '../../../../src/pulsar/adapter/index.js';
import { segmentTopic } from '../../../../src/pulsar/adapter/topic/segment-topics.js';
import { createLayout, joinBuffers, writeEntry } from '../../../../src/supervisor/core/index.js';
import { entryOn } from '../../../../src/supervisor/runtime/subscriptions/stale-cursors.js';
import { until } from '../../../support/until.js';
import { ModelBroker } from '../model-broker.js';

const TOPIC = 'public/default/orders';
const LAYOUT = createLayout({ segments: 1, nowMs: 0 });
const [SEGMENT = ''] = LAYOUT.active.map((segment) => segmentTopic(TOPIC, segment));
const ENTRY = joinBuffers(writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'app', publishTimeMs: 0 }));
const APPLICATION = {
  consumerName: 'one',
  address: '/10.0.0.1:5',
  connectedSince: 'noon',
  clientVersion: 'Pulsar-Java',
};
const { signal } = new AbortController();

/** A topic with one segment. `onSegment` is what the segment reports about the subscription; without it, the segment lacks it. */
function clusterOf(client: PulsarClient, onSegment?: { readonly msgBacklog: number }, type = 'STREAM') {
  const backlogs = () => new Map(onSegment === undefined ? [] : [[0, onSegment.msgBacklog]]);
  const admin: Partial<PulsarAdmin> = {
    scalableLayout: async () => ({ type: 'ok', value: LAYOUT }),
    subscriptions: async () => ({
      type: 'ok',
      value: new Map([['app', { type, backlogs: backlogs(), consumers: 0, uncovered: [], unavailable: [] }]]),
    }),
    read: async (path, parse) =>
      path.includes('/transactions/')
        ? { type: 'notFound', reason: 'Topic not found' }
        : { type: 'ok', value: parse({ subscriptions: onSegment ? { app: onSegment } : {} }) },
  };
  return pulsarSubscriptions({
    cluster: 'a',
    topic: TOPIC,
    client,
    admin: Object.setPrototypeOf(admin, PulsarAdmin.prototype),
    state: {} as StateTopic,
  });
}

/** The entries are in ledger 7. `subscribes` counts the requests to subscribe. */
function brokerWith(entries: number) {
  const broker = Object.assign(new ModelBroker(), { subscribes: 0 });
  broker.model.observer.onStep = ({ step }) => void (step === 'subscribe' && broker.subscribes++);
  broker.model.disk.nextLedgerId = 7;
  broker.create(SEGMENT);
  for (let i = 0; i < entries; i++) broker.append(SEGMENT, ENTRY);
  return broker;
}

it.each([
  ['one stream consumer', 'Exclusive', [APPLICATION], { cumulativeConsumer: 'one /10.0.0.1:5 noon' }],
  ['a consumer of isthmus', 'Exclusive', [{ ...APPLICATION, clientVersion: 'isthmus' }], {}],
  ['no consumer', 'Exclusive', [], {}],
  ['one of several stream consumers', 'Key_Shared', [APPLICATION], {}],
  ['a queue consumer', 'Shared', [APPLICATION], { acknowledgedUpTo: { ledgerId: 7n, entryId: 2n } }],
])(
  'a STREAM subscription gives only the evidence that the segment allows with %s',
  async (_, type, consumers, evidence) => {
    const broker = brokerWith(3);
    broker.subscribe(SEGMENT, 'app');
    broker.discard(SEGMENT, 'operator');
    const onSegment = { type, consumers, msgBacklog: 3 };
    expect((await clusterOf(broker.client(), onSegment).observe('app')).get(0)).toEqual({ backlog: 3, ...evidence });
    // Only a shared subscription tolerates another consumer.
    expect(broker.subscribes).toBe(type === 'Shared' ? 1 : 0);
  },
);

it('a segment that lacks the subscription is read from its start, and gets the subscription only when it is covered', async () => {
  const broker = brokerWith(3);
  const cluster = clusterOf(broker.client());
  expect((await cluster.observe('app')).size).toBe(0);
  const locked = await cluster.lock('app');
  const read: bigint[] = [];
  await locked.read((_, { position }) => read.push(position.entryId));
  expect(read).toEqual([0n, 1n, 2n]);
  expect(broker.has(SEGMENT, 'app')).toBe(false);
  await locked.cover?.();
  await locked.close();
  expect([broker.has(SEGMENT, 'app'), broker.backlog(SEGMENT, 'app')]).toEqual([true, 3]);
});

it('a segment whose newest ledger is empty ends after all entries of the older ledgers', async () => {
  const ends = await clusterOf(brokerWith(0).client()).ends();
  expect(ends.get(0)).toEqual({ ledgerId: 6n, entryId: 2n ** 63n - 1n });
});

it('checkpoint consumers are refused, because they have no position on the broker', async () => {
  await expect(clusterOf(brokerWith(0).client(), undefined, 'CHECKPOINT').lock('app')).rejects.toThrow(
    'cannot be moved',
  );
});

it('a reader that the broker stops before the end subscribes again, and visits each entry once', async () => {
  const broker = brokerWith(2);
  const visited: bigint[] = [];
  const reader = await clusterOf(broker.client()).read(0, undefined, ({ position }) => visited.push(position.entryId));
  await reader.reach({ ledgerId: 7n, entryId: 1n }, signal);
  broker.forgetConsumers(SEGMENT);
  await reader.reach(broker.append(SEGMENT, ENTRY), signal);
  await reader.close();
  expect(visited).toEqual([0n, 1n, 2n]);
  expect([broker.subscribes, broker.topic(SEGMENT).hasClients]).toEqual([2, false]);
}, 60_000);

it('reading a backlog fails if the broker drops delivered entries, because the smaller backlog would hide unread ones', async () => {
  const broker = brokerWith(1);
  broker.subscribe(SEGMENT, 'app');
  const onSegment = { msgBacklog: 2 };
  const locked = await clusterOf(broker.client(), onSegment).lock('app');
  let delivered = 0;
  const outcome = expect(locked.read(() => delivered++)).rejects.toThrow('messages have expired');
  await until(() => delivered === 1);
  broker.discard(SEGMENT, 'timeToLive');
  onSegment.msgBacklog = 1;
  await outcome;
}, 60_000);

it.each([
  ['keeps an older entry has forgotten it', true],
  ['keeps no older entry may have deleted it', false],
])('a segment that lacks an entry, continues in a new ledger, and %s', async (_, retains) => {
  const broker = brokerWith(0);
  broker.retain(SEGMENT, retains);
  const { ledgerId } = broker.append(SEGMENT, ENTRY);
  broker.unload(SEGMENT);
  broker.unload(SEGMENT);
  const cluster = clusterOf(broker.client());
  const end = broker.append(SEGMENT, ENTRY);
  const evidence = { position: { ledgerId, entryId: 3n }, checksum: 1 };
  expect(await entryOn(cluster, 0, evidence, end, signal)).toBe(retains ? 'gone' : 'deleted');
});

it('a subscription does not count as absent while a segment is not reported', async () => {
  const other = { type: 'STREAM', backlogs: new Map(), consumers: 0, uncovered: [], unavailable: [3] };
  const admin = { subscriptions: async () => ({ type: 'ok', value: new Map([['other', other]]) }) };
  const cluster = pulsarSubscriptions({ cluster: 'a', topic: TOPIC, admin } as never);
  await expect(cluster.consumers('app')).rejects.toMatchObject({
    name: 'Error',
    message: 'a does not report segment 3, which may have app',
  });
});
