/** A planned switch loses no message that a broker hides from consumers without its being acknowledged. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { expectOk } from '../../scripts/real-brokers/rest.js';
import { Stage } from './stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ transactions: true });
});
afterAll(() => stage?.close());

it('a switch keeps a delayed message, and the part of a batch that an open transaction has acknowledged', async () => {
  const topic = await stage.topic('pending', 1);
  const { a, b } = stage;
  for (const { admin } of [a, b]) expectOk(await admin.putSubscription(topic, 'queue', 'QUEUE'));
  const replicator = await stage.replicate(topic, { defaults: { directions: 'a -> b' } });
  const { serviceUrl, adminUrl } = a.broker;
  const clients = await stage.java.open({ name: 'a-pending', serviceUrl, adminUrl }, { transactionTimeoutMs: 300_000 });
  const producer = await clients.producer(`topic://${topic}`, { batchMessages: 5, batchDelayMs: 5_000 });
  await producer.generate({ count: 15, seed: 1, keys: 1 });
  await producer.send([{ key: 'k', text: 'delayed', deliverAfterMs: 3_600_000 }]);
  const [consumer, transaction] = [await clients.queueConsumer(`topic://${topic}`, 'queue'), await clients.begin()];
  await consumer.read({ count: 5 });
  await consumer.read({ count: 2, transaction });
  await consumer.read({ count: 8, acknowledge: false });
  await consumer.close();

  const switched = await replicator.call('switch', topic, 'queue', '--from', 'a', '--to', 'b');
  await transaction.abort();

  expect(switched).toEqual({ code: 0, output: expect.stringContaining('continue with 11 messages') });
  const moved = await b.java.queueConsumer(`topic://${topic}`, 'queue');
  expect(await moved.read({ count: 10 })).toMatchObject({ count: 10 });
});
