import type { BrokerStorage, MessageFields } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { fingerprintOf } from '../../../../src/supervisor/adapters/storage/fingerprints.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../../../support/storage.js';

const REFUSED = { code: 'invalidState', message: expect.stringContaining('"shop" has stored other messages') };

async function instances(storage: BrokerStorage = memoryStorage()) {
  const broker = await brokerOn(storage);
  const topic = await broker.createTopic('orders');
  const second = (await brokerOn(storage)).openTopic('orders').producer('shop', { compression: 'lz4' });
  return {
    broker,
    topic,
    first: topic.producer('shop'),
    second,
    stored: async () => drain(await topic.subscribe('s')),
  };
}

it('of two instances that continue from the same number, one is refused', async () => {
  const { first, second, stored } = await instances();
  const sequence = (await second.lastSequence()) + 1;
  await first.send(numbered(1, 1), { sequence });
  await expect(second.send(numbered(2, 1), { sequence })).rejects.toMatchObject(REFUSED);
  expect(await stored()).toEqual([1]);
});

it('other messages under a number of the same transaction are refused', async () => {
  const { first, stored } = await instances();
  const results = await Promise.allSettled([1, 2, 1].map((id) => first.send(numbered(id, 1), { sequence: 1 })));
  expect(results).toMatchObject([{ status: 'fulfilled' }, { reason: REFUSED }, { status: 'fulfilled' }]);
  expect(await stored()).toEqual([1]);
});

it('two instances may repeat the same sends, also across a split and with another compression', async () => {
  const { topic, first, second, stored } = await instances();
  await second.lastSequence();
  for (const i of upTo(2)) await first.send(numbered(i * 20, 20), { sequence: i + 1 });
  await topic.split(0);
  for (const i of upTo(3)) await second.send(numbered(i * 20, 20), { sequence: i + 1 });
  await first.send(numbered(40, 20), { sequence: 3 });
  expect(byKey(await stored())).toEqual(byKey(upTo(60)));
});

it('the broker knows the last 10,000 sends, and still accepts the retry of an older send', async () => {
  const { first, second } = await instances();
  await Promise.all(upTo(10_101).map((i) => first.send(numbered(i, 1), { sequence: i + 1 })));
  await expect(second.send(numbered(49, 1), { sequence: 50 })).resolves.toBeUndefined();
  for (const sequence of [102, 10_100, 10_101])
    await expect(second.send(numbered(0, 2), { sequence })).rejects.toMatchObject(REFUSED);
  await expect(second.send(numbered(0, 1), { sequence: 1 })).resolves.toBeUndefined();
});

const payload = Buffer.from('ab');
it('the payload, each key and each boundary of the messages change the fingerprint', () => {
  const changes: Partial<MessageFields>[] = [
    { payload: Buffer.from('ac') },
    { partitionKey: '' },
    { partitionKey: 'k' },
    { partitionKeyB64: true },
    { orderingKey: new Uint8Array() },
    { orderingKey: Uint8Array.of(1) },
    { orderingKey: Uint8Array.of(2) },
    { nullValue: true },
    { nullPartitionKey: true },
  ];
  const sends = [
    [],
    [{ payload }],
    [{ payload: payload.subarray(0, 1) }, { payload: payload.subarray(1) }],
    ...changes.map((change) => [{ payload, ...change }]),
  ];
  expect(new Set(sends.map(fingerprintOf)).size).toBe(sends.length);
});

it.each<[string, Partial<MessageFields>]>([
  ['another event time', { eventTimeMs: 2 }],
  ['another trace id', { properties: [['trace', 'second']] }],
  ['no properties', { properties: [] }],
  ['another sequence id', { sequenceId: 2n }],
  ['defaults that are spelled out', { nullValue: false, partitionKeyB64: false, nullPartitionKey: false }],
])('a retry with %s resolves, and the first attempt stays stored', async (_, change) => {
  const { topic, first, second } = await instances();
  const stamps = { eventTimeMs: 1, properties: [['trace', 'first']], sequenceId: 1n } as const;
  await first.send([{ payload, ...stamps }], { sequence: 1 });
  await second.send([{ payload, ...stamps, ...change }], { sequence: 1 });
  const consumer = await topic.subscribe('s');
  expect((await consumer.receive()).messages).toMatchObject([{ eventTimeMs: 1, properties: stamps.properties }]);
  expect(await consumer.backlog()).toBe(0);
});

it('a send that fills a transaction is stored, although its fingerprint has no room', async () => {
  const broker = await brokerOn({ ...memoryStorage(), updateLimits: { maxOperations: 17, maxBytes: 65_536 } });
  const topic = await broker.createTopic('orders', { segments: 8 });
  const producer = topic.producer('shop');
  const wide = numbered(0, 200, 200);
  await Promise.all([1, 1].map((sequence) => producer.send(wide, { sequence })));
  await producer.send(numbered(200, 1), { sequence: 2 });
  await expect(producer.send(wide, { sequence: 2 })).rejects.toMatchObject(REFUSED);
  expect(await drain(await topic.subscribe('s'))).toHaveLength(201);
});

it('the fingerprint is a stored format, and so stays the same', () => {
  expect(fingerprintOf([{ payload, partitionKey: 'k' }])).toBe('hEPXm2qE');
});

it('deleting a topic deletes its fingerprints, and frees their numbers', async () => {
  const storage = memoryStorage();
  const { broker, first, second, stored } = await instances(storage);
  await Promise.all(upTo(101).map((i) => first.send(numbered(i, 1), { sequence: i + 1 })));
  const records = () => storage.get(upTo(2).map((slot) => `topic/orders/producers/shop/${slot}`));
  expect(await records()).not.toContain(undefined);
  await broker.deleteTopic('orders');
  expect(await records()).toEqual([undefined, undefined]);
  await broker.createTopic('orders');
  await second.send(numbered(7, 1), { sequence: 1 });
  expect(await stored()).toEqual([7]);
});

it('deleting a topic also deletes the fingerprints of names that the shared record had no room for', async () => {
  const storage = memoryStorage();
  const { broker, topic } = await instances(storage);
  const names = upTo(80).map((i) => `${i}`.padEnd(100, 'x'));
  for (const name of names) await topic.producer(name).send(numbered(0, 1), { sequence: 1 });
  const records = () => storage.get(names.map((name) => `topic/orders/producers/${name}/0`));
  expect(await records()).not.toContain(undefined);
  await broker.deleteTopic('orders');
  expect(await records()).toEqual(names.map(() => undefined));
});

it('a topic whose layout fills a transaction can be deleted, with its fingerprints', async () => {
  const storage = { ...memoryStorage(), updateLimits: { maxOperations: 16, maxBytes: 65_536 } };
  const { broker, topic } = await instances(storage);
  const names = upTo(32).map((i) => `${i}`.padEnd(200, 'x'));
  for (const name of names) await topic.producer(name).send(numbered(0, 1), { sequence: 1 });
  const splitAll = async () => {
    for (const segmentId of upTo(1_000)) await topic.split(segmentId);
  };
  await expect(splitAll()).rejects.toMatchObject({ code: 'tooLarge' });
  await broker.deleteTopic('orders');
  expect(await broker.topics()).toEqual([]);
  expect(await storage.get(names.map((name) => `topic/orders/producers/${name}/0`))).toEqual(
    names.map(() => undefined),
  );
});

it('fingerprints that an earlier release has left from a deleted topic refuse no retry', async () => {
  const storage = memoryStorage();
  const { broker, first, second } = await instances(storage);
  const key = 'topic/orders/producers/shop/0';
  await first.send(numbered(1, 1), { sequence: 1 });
  const [value = ''] = await storage.get([key]);
  await broker.deleteTopic('orders');
  await broker.createTopic('orders');
  await second.send(numbered(2, 1), { sequence: 1 });
  await storage.update([key], () => ({ puts: [{ key, value }], deletes: [], appends: [], trims: [] }));
  await expect(second.send(numbered(2, 1), { sequence: 1 })).resolves.toBeUndefined();
});
