/** Tests which evidence the adapter takes from a broker's answers. A fake broker gives the answers that each test chooses. */
import { expect, it, vi } from 'vitest';
import {
  PulsarAdmin,
  type PulsarClient,
  pulsarSubscriptions,
  type StateTopic,
} from '../../../src/adapters/pulsar/index.js';
import { segmentTopic } from '../../../src/adapters/pulsar/topic/segment-topics.js';
import { createLayout, joinBuffers, writeEntry } from '../../../src/core/index.js';
import { hasForgotten } from '../../../src/runtime/subscriptions/stale-cursors.js';
import { FakeClient } from './fake-client.js';
import { ModelBroker } from './model-broker.js';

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
    layout: PulsarAdmin.prototype.layout,
    readTopic: PulsarAdmin.prototype.readTopic,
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
    admin: admin as PulsarAdmin,
    state: {} as StateTopic,
  });
}

function brokerWith(entries: number): ModelBroker {
  const broker = new ModelBroker();
  broker.create(SEGMENT);
  for (let i = 0; i < entries; i++) broker.append(SEGMENT, ENTRY);
  return broker;
}

/** A client whose consumers all report the same position. */
function clientAt(ledgerId: bigint, entryId: bigint): FakeClient {
  const client = new FakeClient();
  const subscribe = client.subscribe.bind(client);
  client.subscribe = async (...given) => {
    const result = await subscribe(...given);
    if (result.type === 'subscribed') result.consumer.standAt(ledgerId, entryId);
    return result;
  };
  return client;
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
    const client = clientAt(7n, 2n);
    const onSegment = { type, consumers, msgBacklog: 3 };
    expect((await clusterOf(client, onSegment).observe('app')).get(0)).toEqual({ backlog: 3, ...evidence });
    // Only a shared subscription tolerates another consumer.
    expect(client.consumers).toHaveLength(type === 'Shared' ? 1 : 0);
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
  const ends = await clusterOf(clientAt(7n, -1n)).ends();
  expect(ends.get(0)).toEqual({ ledgerId: 6n, entryId: 2n ** 63n - 1n });
});

it('checkpoint consumers are refused, because they have no position on the broker', async () => {
  await expect(clusterOf(new FakeClient(), undefined, 'CHECKPOINT').lock('app')).rejects.toThrow('cannot be moved');
});

it('a reader that the broker stops before the end subscribes again, and visits each entry once', async () => {
  const client = new FakeClient();
  const visited: bigint[] = [];
  const reader = await clusterOf(client).read(0, undefined, ({ position }) => visited.push(position.entryId));
  const deliver = async (index: number, entryIds: readonly bigint[]) => {
    const consumer = await vi.waitUntil(() => client.consumers[index]?.permits && client.consumers[index], 50_000);
    for (const entryId of entryIds) consumer.events.onEntry({ ledgerId: 1n, entryId, bytes: ENTRY });
  };
  const reaching = reader.reach({ ledgerId: 1n, entryId: 2n }, signal);
  await deliver(0, [0n, 1n]);
  await deliver(1, [1n, 2n]);
  await reaching;
  await reader.close();
  expect(visited).toEqual([0n, 1n, 2n]);
  expect(client.consumers.map(({ closes }) => closes)).toEqual([1, 1]);
}, 60_000);

it('reading a backlog fails if the broker drops delivered entries, because the smaller backlog would hide unread ones', async () => {
  const client = clientAt(1n, 0n);
  const onSegment = { msgBacklog: 2 };
  const cluster = clusterOf(client, onSegment);
  const locked = await cluster.lock('app');
  const outcome = expect(locked.read(() => undefined)).rejects.toThrow('messages have expired');
  const consumer = await vi.waitUntil(() => client.consumers.find(({ permits }) => permits > 0), 50_000);
  consumer.events.onEntry({ ledgerId: 1n, entryId: 0n, bytes: ENTRY });
  onSegment.msgBacklog = 1;
  await outcome;
}, 60_000);

it.each([
  ['keeps an older entry has forgotten it', true],
  ['keeps no older entry may have deleted it', false],
])('a segment that lacks an entry, continues in a new ledger, and %s', async (_, retains) => {
  const broker = new ModelBroker();
  broker.create(SEGMENT);
  broker.retain(SEGMENT, retains);
  const { ledgerId } = broker.append(SEGMENT, ENTRY);
  broker.unload(SEGMENT);
  broker.unload(SEGMENT);
  const cluster = clusterOf(broker.client());
  const end = broker.append(SEGMENT, ENTRY);
  const evidence = { position: { ledgerId, entryId: 3n }, checksum: 1 };
  expect(await hasForgotten(cluster, 0, evidence, end, signal)).toBe(retains);
});
