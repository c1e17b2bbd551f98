/** A broker on a storage with large messages, and with producers that never pause. */
import { hashKey } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it, onTestFinished } from 'vitest';
import { optimisticStorage } from '../../../support/optimistic-storage.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../../../support/storage.js';
import { storagePair } from '../../../support/storage-pair.js';

it('a consumer reads a compressed send that is larger than one entry may be when it is opened', async () => {
  const topic = await (await brokerOn(memoryStorage())).createTopic('orders', { buckets: 1 });
  const [producer, consumer] = [topic.producer('app', { compression: 'lz4' }), await topic.subscribe('s')];
  await producer.send(Array(70).fill({ partitionKey: 'anna', payload: Buffer.alloc(1e6) }));
  await expect(producer.send([{ payload: Buffer.alloc(70e6) }])).rejects.toThrow(
    /without compression; consumers read at most/,
  );
  let count = 0;
  while ((await consumer.backlog()) > 0) count += (await consumer.receive()).messages.length;
  expect(count).toBe(70);
});

it('on an optimistic storage, a prune, a split and a deletion finish while another process produces without a pause', async () => {
  const { storage } = optimisticStorage({ roundTripMs: 2 });
  const broker = await brokerOn(storage);
  const topic = await broker.createTopic('orders', { segments: 4 });
  const consumer = await topic.subscribe('s');
  const other = (await brokerOn(storage)).openTopic('orders');
  const producers = upTo(4).map(async (segmentId) => {
    const message = numbered(0, 50)
      .filter(({ partitionKey }) => hashKey(partitionKey) >>> 30 === segmentId)
      .slice(0, 1);
    for (;;) await other.producer('app').send(message);
  });
  const ended = Promise.allSettled(producers);
  for (const _ of upTo(8)) await (await consumer.receive()).acknowledge();
  await topic.prune();
  expect((await storage.read('topic/orders/segments/0', 0, { maxEntries: 1, maxBytes: 1 }))[0]?.index).not.toBe(0);
  await topic.split(0);
  await broker.deleteTopic('orders');
  expect(await ended).toMatchObject(Array(4).fill({ reason: { message: 'topic "orders" does not exist' } }));
});

it('a backlog of 1,000 entries reaches an optimistic storage that takes 128 writes, without a failure', async () => {
  const { east, west, start, stop } = await storagePair(
    { storage: optimisticStorage().storage },
    { storage: optimisticStorage().storage },
  );
  onTestFinished(stop);
  const producer = (await east.broker.createTopic('orders')).producer('app');
  const consumer = await (await west.broker.createTopic('orders')).subscribe('s');
  await Promise.all(numbered(0, 1_000).map((message) => producer.send([message])));
  start();
  await expect.poll(() => consumer.backlog()).toBe(1_000);
  expect([byKey(await drain(consumer)), east.eventsOf('failed')]).toEqual([byKey(upTo(1_000)), []]);
});

it('a message of 6 MB is replicated if only the two brokers allow it, and one beyond the limit of the handler is held', async () => {
  const side = () => ({ storage: memoryStorage(), broker: { maxEntryBytes: 10_000_000 } });
  const { east, west, start, stop } = await storagePair(side(), side());
  onTestFinished(stop);
  const producer = (await east.broker.createTopic('orders')).producer('app');
  const consumer = await (await west.broker.createTopic('orders')).subscribe('s');
  start();
  for (const size of [6e6, 9e6]) await producer.send([{ payload: Buffer.alloc(size) }]);
  expect((await consumer.receive()).messages[0]?.payload).toHaveLength(6e6);
  const held = () => east.supervisor.status().topics[0]?.directions[0]?.status.segments[0]?.held;
  await expect
    .poll(() => held()?.message)
    .toContain('the limit is 8386560 (`maxCopyBytes` of createHttpExchangeHandler on the destination)');
});
