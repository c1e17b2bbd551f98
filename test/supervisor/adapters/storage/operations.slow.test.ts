/** Verify, repair, the audit and moving consumers between two brokers on storages. */

import {
  createSupervisor,
  defaultCodecs,
  failOverSubscription,
  joinBuffers,
  type SupervisorOptions,
  switchSubscription,
  writeEntry,
} from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import type { Broker } from 'isthmus/adapters/storage';
import { layoutChanges, testLockedSubscription, testRemoteTopic } from 'isthmus/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { storeIn } from '../../../../src/testing/copy-suite.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../../../support/storage.js';

const codecs = await defaultCodecs();
const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 10 });
const numbersOf = (messages: readonly { payload: Uint8Array }[]) =>
  messages.map((one) => Number(Buffer.from(one.payload)));

async function pair(settings: SupervisorOptions['defaults'] = {}, [eastSegments, westSegments] = [4, 1]) {
  const storages = [memoryStorage(), memoryStorage()] as const;
  const east = await brokerOn(storages[0], { cluster: 'east', remotes: ['west'], maxReplicaLagMs: 0 });
  const west = await brokerOn(storages[1], { cluster: 'west', remotes: ['east'], maxReplicaLagMs: 0 });
  const source = await east.createTopic('orders', { segments: eastSegments });
  const copy = await west.createTopic('orders', { segments: westSegments });
  const topics = { orders: { convergeLayouts: false, ...settings } };
  const supervisor = createSupervisor({ clusters: [east, west] }, { topics, replicator: { cursorDelayMs: 5 } });
  supervisor.start();
  onTestFinished(() => supervisor.stop());
  const brokers: Record<string, Broker> = { east, west };
  const topic = {
    cluster: (name: string) => brokers[name]?.subscriptions('orders'),
    directions: () => [['east', 'west'] as const, ['west', 'east'] as const],
  };
  const move = (from: string, to: string) => switchSubscription({ topic, subscription: 'billing', from, to, codecs });
  return { storages, east, west, source, copy, supervisor, move };
}

it('verify finds equal brokers equal, finds a destroyed copy, and repairs it once', async () => {
  const { storages, source, copy, supervisor } = await pair({}, [1, 1]);
  for (const first of [0, 10, 20]) await source.producer('app').send(numbered(first, 10, 1));
  await supervisor.untilReplicated('orders');
  expect(await supervisor.verify('orders')).toMatchObject([
    { from: 'east', to: 'west', result: 'equal', compared: 30 },
    { from: 'west', to: 'east', result: 'equal', compared: 0 },
  ]);
  // The third copy is replaced by an entry that an application of west might have written.
  const { read } = storages[1];
  await copy.producer('app').send(numbered(99, 1));
  const [other] = await read('topic/orders/segments/0', 3, { maxEntries: 1, maxBytes: 1 });
  storages[1].read = async (...call) =>
    (await read(...call)).map((one) => (one.index === 2 && other ? { index: 2, bytes: other.bytes } : one));
  const events: unknown[] = [];
  const onEvent = (event: unknown) => events.push(event);
  expect(await supervisor.verify('orders', { from: 'east', onEvent })).toMatchObject([
    { result: 'different', missing: 10 },
  ]);
  expect(events).toMatchObject([{ type: 'difference', from: 'east', difference: { position: { entryId: 2n } } }]);
  expect(await supervisor.verify('orders', { from: 'east', repair: true })).toMatchObject([{ repaired: 10 }]);
  expect(await supervisor.verify('orders', { from: 'east', repair: true })).toMatchObject([
    { result: 'equal', repaired: 0 },
  ]);
  expect((await drain(await copy.subscribe('s'))).filter((number) => number !== 99)).toEqual(upTo(30));
});

it('verify reads each broker once for both directions', async () => {
  const { storages, source, supervisor } = await pair({}, [1, 1]);
  for (const first of [0, 10, 20]) await source.producer('app').send(numbered(first, 10, 1));
  await supervisor.untilReplicated('orders');
  await supervisor.topic('orders')?.direction('west', 'east')?.halt(60_000);
  const spies = storages.map((storage) => vi.spyOn(storage, 'read'));
  expect(await supervisor.verify('orders')).toMatchObject([{ result: 'equal' }, { result: 'equal' }]);
  for (const { mock } of spies)
    expect(mock.calls.filter(([log, from]) => log === 'topic/orders/segments/0' && from === 0)).toHaveLength(1);
});

it('the audit runs on brokers, and its progress is removed when the replication ends', async () => {
  const { storages, source, supervisor } = await pair({
    audit: true,
    auditIntervalSeconds: 1,
    directions: [['east', 'west']],
  });
  await eventually(() => expect(supervisor.status().audits).toMatchObject([{ compared: 0 }]));
  await source.producer('app').send(numbered(0, 100));
  await eventually(() => expect(supervisor.status().audits).toMatchObject([{ compared: 100 }]));
  supervisor.change({ topics: {} });
  expect(await supervisor.end('orders')).toEqual([{ from: 'east', to: 'west', dropped: expect.any(Number) }]);
  const left = await storages[0].get(['audits', 'cursors/west', 'remotes/west'].map((key) => `topic/orders/${key}`));
  expect(left).toEqual([undefined, undefined, undefined]);
});

it.each([
  [4, 1],
  [1, 4],
])(
  'a consumer that switches from %i segments to %i and back gets each message once, in the order of its key',
  async (...segments) => {
    const { source, copy, supervisor, move } = await pair({}, segments);
    // The consumer of west is opened before the switch, and the one of east is used again after it.
    const [onEast, onWest] = [
      await source.subscribe('billing', { maxEntries: 2 }),
      await copy.subscribe('billing', { maxEntries: 2 }),
    ];
    for (let first = 0; first < 400; first += 40) await source.producer('app').send(numbered(first, 40));
    const got: number[] = [];
    for (const [consumer, from, to] of [[onEast, 'east', 'west'] as const, [onWest, 'west', 'east'] as const]) {
      for (let i = 0; i < 3; i++) {
        const { messages, acknowledge } = await consumer.receive();
        got.push(...numbersOf(messages));
        await acknowledge();
      }
      expect(await move(from, to)).toMatchObject({ isApplied: true, remaining: 400 - got.length, notDelivered: 0 });
      await supervisor.prune();
    }
    expect(byKey([...got, ...(await drain(await source.subscribe('billing')))])).toEqual(byKey(upTo(400)));
    expect(await source.subscribe('billing').then((consumer) => consumer.backlog())).toBe(0);
  },
);

it('a subscription cannot be locked if it is missing, has a waiting consumer, or is acknowledged by another process', async () => {
  const storage = memoryStorage();
  const [one, other] = [await brokerOn(storage), await brokerOn(storage)];
  const topic = await one.createTopic('orders');
  const lock = (broker: Broker) => broker.subscriptions('orders').lock('billing');
  await expect(lock(one)).rejects.toThrow('has no subscription "billing" on east: call `subscribe` there first');
  const receiving = (await topic.subscribe('billing')).receive();
  await expect((await lock(one)).ends()).rejects.toThrow('has a consumer: stop it first');
  const locked = await lock(other);
  await locked.ends();
  await topic.producer('app').send(numbered(0, 1));
  await (await receiving).acknowledge();
  await expect(locked.read(() => undefined)).rejects.toThrow('has a consumer: stop it first');
});

it('after a failover, the consumers get none of the messages that the follower has seen acknowledged', async () => {
  const { source, copy, west, supervisor } = await pair();
  const [consumer] = [await source.subscribe('billing'), await copy.subscribe('billing')];
  await source.producer('app').send(numbered(0, 100));
  await drain(consumer);
  const stopping = new AbortController();
  consumer.receive(stopping.signal).catch(() => undefined);
  supervisor.change({ topics: { orders: { convergeLayouts: false, subscriptions: ['billing'] } } });
  await eventually(() =>
    expect(supervisor.status().topics[0]?.subscriptions).toMatchObject([{ from: 'east', repeats: 0 }]),
  );
  stopping.abort();
  await source.producer('app').send(numbered(100, 10));
  await supervisor.untilReplicated('orders');
  await supervisor.stop();
  const failover = await failOverSubscription({
    subscription: 'billing',
    lost: 'east',
    to: west.subscriptions('orders'),
  });
  expect(failover).toMatchObject({ hasEvidence: true });
  expect((await drain(await copy.subscribe('billing'))).sort()).toEqual(upTo(110).slice(100));
});

async function fresh() {
  const storage = memoryStorage();
  let failures = 0;
  const update: typeof storage.update = (...call) =>
    failures-- > 0 ? Promise.reject(new Error('the disk is full')) : storage.update(...call);
  const broker = await brokerOn({ ...storage, update }, { maxEntryBytes: 2_000 });
  const topic = await broker.createTopic('orders', { segments: 2 });
  const failNextWrite = () => {
    failures = 1;
  };
  return { storage, broker, topic, failNextWrite, ...layoutChanges(topic.layoutHost()) };
}

describe('a topic on a storage', () => {
  testRemoteTopic(async () => {
    const { storage, topic, ...made } = await fresh();
    const stored = async (segmentId: number) =>
      (await storage.read(`topic/orders/segments/${segmentId}`, 0, { maxEntries: 1e4, maxBytes: 1e9 })).map(
        ({ bytes }) => bytes,
      );
    return { ...made, stored, remote: topic.remote('s'), another: () => topic.remote('s') };
  }, it);
  testLockedSubscription(async () => {
    const { broker, topic, split } = await fresh();
    await topic.subscribe('billing');
    const append = async (segmentId: number, count: number) => {
      const entry = joinBuffers(writeEntry(numbered(0, count, 1), { producerName: 'app', publishTimeMs: 0 }));
      await storeIn(topic.copyStore(), segmentId, [entry], { producers: {} });
    };
    return { segmentIds: [0, 1], append, split, lock: () => broker.subscriptions('orders').lock('billing') };
  }, it);
});
