import { expect, it } from 'vitest';
import { MemoryBroker, type MemoryMessage } from '../../../src/replication/index.js';

async function brokerWithOrders(): Promise<MemoryBroker> {
  const broker = new MemoryBroker({ now: () => 1 });
  await broker.createTopic('orders', { segments: 2 });
  return broker;
}

it('a broker in memory stores each message in the segment of its key, and a second creation keeps them', async () => {
  const broker = await brokerWithOrders();
  await broker.produce('orders', [
    { key: 'lena', value: 'ordered' },
    { key: 'ben', value: 'ordered' },
  ]);
  await broker.createTopic('orders');
  expect(broker.messages('orders')).toEqual([
    { segmentId: 0, key: 'ben', value: 'ordered' },
    { segmentId: 1, key: 'lena', value: 'ordered' },
  ]);
});

it('a transaction of a broker in memory shows nothing before its commit, and leaves nothing if it throws', async () => {
  const broker = await brokerWithOrders();
  const stored = async () => [broker.messages('orders'), await broker.store.topic('orders').get('window')];
  const failing = broker.store.transaction('orders', async (topic) => {
    await topic.append(0, [[{ key: 'ben', value: 'ordered' }]], 'west');
    await topic.put('window', 'text');
    expect(await stored()).toEqual([[], undefined]);
    throw new Error('the work fails');
  });
  await expect(failing).rejects.toThrow('the work fails');
  expect(await stored()).toEqual([[], undefined]);
});

it('a log of a broker in memory never shows the batches of a transaction that has thrown', async () => {
  const broker = await brokerWithOrders();
  const limit = { maxBatches: 10, maxBytes: 1_000 };
  async function expectValues(values: readonly string[]): Promise<void> {
    const { batches } = await broker.store.topic('orders').read(0, undefined, limit);
    expect(batches.map(({ data }) => data[0]?.value)).toEqual(values);
    expect(broker.messages('orders').map(({ value }) => value)).toEqual(values);
  }
  await broker.produce('orders', [{ key: 'ben', value: 'ordered' }]);
  const failing = broker.store.transaction('orders', async (topic) => {
    await topic.append(0, [[{ key: 'ben', value: 'cancelled' }]], 'west');
    throw new Error('the work fails');
  });
  await expect(failing).rejects.toThrow('the work fails');
  await expectValues(['ordered']);
  await broker.produce('orders', [{ key: 'ben', value: 'paid' }]);
  await expectValues(['ordered', 'paid']);
});

it('a broker in memory refuses a missing topic and an invalid message, and stores nothing', async () => {
  const broker = await brokerWithOrders();
  const valid = { key: 'ben', value: 'ordered' };
  await expect(broker.produce('invoices', [valid])).rejects.toThrow('call createTopic first');
  await expect(broker.produce('orders', [valid, { key: 'ben' } as MemoryMessage])).rejects.toThrow('messages[1].value');
  expect(() => broker.messages('invoices')).toThrow('call createTopic first');
  expect([await broker.store.listTopics(), broker.messages('orders')]).toEqual([['orders'], []]);
});
