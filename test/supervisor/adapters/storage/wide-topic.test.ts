import { memoryStorage } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';
import { expect, it, onTestFinished, vi } from 'vitest';

it('a consumer with a backlog in 200 segments reads few records for each delivery', async () => {
  const storage = memoryStorage();
  const broker = await openBroker(storage, { cluster: 'east', remotes: [] });
  const topic = await broker.createTopic('orders', { segments: 200, buckets: 1 });
  const consumer = await topic.subscribe('billing');
  const messages = Array.from({ length: 1_000 }, (_, i) => ({ partitionKey: `${i}`, payload: new Uint8Array(1) }));
  await topic.producer('shop').send(messages);

  const get = vi.spyOn(storage, 'get');
  let deliveries = 0;
  for (let received = 0; received < messages.length; deliveries++)
    received += (await consumer.receive()).messages.length;
  expect(get.mock.calls.flatMap(([keys]) => keys).length).toBeLessThan(10 * deliveries);
  expect(await consumer.backlog()).toBe(0);
});

it('a consumer that has caught up with 200 segments parses only the records that have changed', async () => {
  const broker = await openBroker(memoryStorage(), { cluster: 'east', remotes: [] });
  const topic = await broker.createTopic('orders', { segments: 200, buckets: 1 });
  const consumer = await topic.subscribe('billing');
  const send = (key: string) => topic.producer('shop').send([{ partitionKey: key, payload: Buffer.from(key) }]);
  await send('anna');
  await consumer.receive();
  await send('ben');

  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  expect((await consumer.receive()).messages).toMatchObject([{ partitionKey: 'ben' }]);
  expect(parse.mock.calls.length).toBeLessThan(10);
});
