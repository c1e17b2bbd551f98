/** A record of a deleted topic has no effect on a new topic of its name, also if an earlier release has left it. */
import type { BrokerStorage, StorageChange } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { brokerOn, drain, numbered, upTo } from '../../../support/storage.js';

const TOPIC = 'topic/orders';
/** The names are long, so that only the first 32 share a record. */
const NAMES = upTo(45).map((i) => `${i}`.padEnd(150, '.'));

async function edit(storage: BrokerStorage, change: Partial<StorageChange>): Promise<void> {
  await storage.update([], () => ({ puts: [], deletes: [], appends: [], trims: [], ...change }));
}

async function rewrite(storage: BrokerStorage, key: string, members: object): Promise<void> {
  const [text = ''] = await storage.get([key]);
  await edit(storage, { puts: [{ key, value: JSON.stringify({ ...JSON.parse(text), ...members }) }] });
}

/** Deletes only the records that version 0.2.0 knows. */
async function deleteAsEarlierRelease(storage: BrokerStorage): Promise<void> {
  const deletes = ['', '/sequences', '/segments/0', '/consumers/s'].map((key) => TOPIC + key);
  await edit(storage, { deletes, trims: [{ log: `${TOPIC}/segments/0`, before: 1_000 }] });
  await rewrite(storage, 'broker', { topics: [] });
}

async function withNumberedSends(storage: BrokerStorage = memoryStorage()) {
  const broker = await brokerOn(storage);
  const topic = await broker.createTopic('orders');
  const sendAll = (sequence: number) =>
    Promise.all(NAMES.map((name, i) => topic.producer(name).send(numbered(i, 1), { sequence })));
  const lastSequences = async () =>
    new Set(await Promise.all(NAMES.map((name) => topic.producer(name).lastSequence())));
  await sendAll(1);
  await sendAll(2);
  return { storage, broker, topic, sendAll, lastSequences };
}

it.each([
  ['with a generation', {}],
  ['without a generation', { generation: undefined }],
])('sequence numbers %s count for their own topic, and not for the next one of its name', async (_, members) => {
  const { storage, broker, topic, sendAll, lastSequences } = await withNumberedSends();
  await rewrite(storage, `${TOPIC}/producers`, members);
  expect(await lastSequences()).toEqual(new Set([2]));
  await deleteAsEarlierRelease(storage);
  await broker.createTopic('orders');
  expect(await lastSequences()).toEqual(new Set([0]));
  for (const sequence of [1, 2, 2]) await sendAll(sequence);
  expect(await drain(await topic.subscribe('s'))).toHaveLength(2 * NAMES.length);
});

it('sequence numbers of a deleted topic do not count after an earlier release has filled the shared record', async () => {
  const { storage, broker, topic, sendAll } = await withNumberedSends();
  await deleteAsEarlierRelease(storage);
  await broker.createTopic('orders');
  const value = JSON.stringify(NAMES.map((name) => [`other ${name}`, 1]));
  await edit(storage, { puts: [{ key: `${TOPIC}/sequences`, value }] });
  await sendAll(1);
  expect(await drain(await topic.subscribe('s'))).toHaveLength(NAMES.length);
});

it('a storage with small transactions can clear the sequence numbers of a deleted topic', async () => {
  const inner = memoryStorage();
  const { broker } = await withNumberedSends(inner);
  await deleteAsEarlierRelease(inner);
  await broker.createTopic('orders');
  const topic = (await brokerOn({ ...inner, updateLimits: { maxOperations: 16, maxBytes: 65_536 } })).openTopic(
    'orders',
  );
  await topic.producer(NAMES[44] ?? '').send(numbered(7, 1), { sequence: 1 });
  expect(await drain(await topic.subscribe('s'))).toEqual([7]);
  expect(await inner.read(`${TOPIC}/producers`, 0, { maxEntries: 100, maxBytes: 1e6 })).toEqual([]);
});

it('200 short producer names are all in the record that earlier releases read', async () => {
  const storage = memoryStorage();
  const topic = await (await brokerOn(storage)).createTopic('orders');
  for (const i of upTo(200)) await topic.producer(`app-${i}`).send(numbered(i, 1), { sequence: 1 });
  expect(await storage.get([`${TOPIC}/sequences`])).toEqual([JSON.stringify(upTo(200).map((i) => [`app-${i}`, 1]))]);
});

it('a numbered send without messages is refused after the topic was deleted', async () => {
  const broker = await brokerOn(memoryStorage());
  const producer = (await broker.createTopic('orders')).producer('app');
  await producer.send(numbered(0, 1));
  await broker.deleteTopic('orders');
  await expect(producer.send([], { sequence: 1 })).rejects.toThrow('does not exist');
  await broker.createTopic('orders');
  expect(await producer.lastSequence()).toBe(0);
});

it('a consumer does not skip what a switch has acknowledged in a deleted topic', async () => {
  const { storage, broker, topic } = await withNumberedSends();
  const { generation } = JSON.parse((await storage.get([TOPIC]))[0] ?? '');
  const value = JSON.stringify({ generation, segments: {}, next: { 0: 2 } });
  await edit(storage, { puts: [{ key: `${TOPIC}/consumers/s/ahead`, value }] });
  await deleteAsEarlierRelease(storage);
  await broker.createTopic('orders');
  for (const i of upTo(3)) await topic.producer('app').send(numbered(i, 1));
  expect(await drain(await topic.subscribe('s'))).toEqual([0, 1, 2]);
});

it('the rest of an interrupted deletion spares a topic that an earlier release has created meanwhile', async () => {
  const storage = memoryStorage();
  const broker = await brokerOn(storage);
  await broker.createTopic('orders');
  const [deleted = ''] = await storage.get([TOPIC]);
  await broker.deleteTopic('orders');
  const topic = await broker.createTopic('orders');
  await topic.producer('app').send(numbered(0, 1));
  await edit(storage, { puts: [{ key: `${TOPIC}/deleted`, value: deleted }] });
  await rewrite(storage, 'broker', { deleting: ['orders'] });
  await broker.createTopic('other');
  await broker.deleteTopic('other');
  expect(await drain(await topic.subscribe('s'))).toEqual([0]);
});
