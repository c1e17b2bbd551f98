import { expect, it, onTestFinished } from 'vitest';
import { createReceiver, MemoryBroker, replicateCluster } from '../../../src/replication/index.js';
import { Time } from '../send-queue/loop/stage.js';

async function brokerAt(nowMs: number): Promise<MemoryBroker> {
  const broker = new MemoryBroker({ now: () => nowMs });
  await broker.createTopic('orders');
  return broker;
}

it('a broker in memory stores its life with the batch of a producer, and not with a copy', async () => {
  const broker = await brokerAt(1);
  await broker.produce('orders', [{ key: 'ben', value: 'ordered' }]);
  await broker.store.transaction('orders', (topic) => topic.append(0, [[{ key: 'ben', value: 'paid' }]], 'west'));
  const topic = broker.store.topic('orders');
  const life = (await topic.facts())?.life;
  const { batches } = await topic.read(0, undefined, { maxBatches: 10, maxBytes: 1_000 });
  expect(life).toMatch(/^[\w-]{1,64}$/);
  expect(batches.map((batch) => batch.life)).toEqual([life, undefined]);
});

it('a peer gets the messages of two brokers in memory that have the same name and the same time', async () => {
  const time = new Time();
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const now = () => time.nowMs;
  const west = await brokerAt(1);
  const peers = { west: { send: createReceiver(west.store, { cluster: 'west', now }) } };
  const options = { format: MemoryBroker.format, wait: time.wait, now, onError: () => undefined, signal: stop.signal };
  for (const value of ['first', 'second']) {
    const east = await brokerAt(1);
    await east.produce('orders', [{ key: 'ben', value }]);
    replicateCluster(east.store, peers, { ...options, cluster: 'east' });
    await time.pass(5_000);
  }
  expect(west.messages('orders').map(({ value }) => value)).toEqual(['first', 'second']);
});
