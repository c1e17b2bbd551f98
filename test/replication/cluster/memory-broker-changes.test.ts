import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import { type MemoryBatch, MemoryBroker, type TopicWork } from '../../../src/replication/index.js';
import { seededRandom } from '../../../src/testing/index.js';

const MESSAGES = [{ key: 'ben', value: 'ordered' }];

async function brokerWith(...topics: string[]): Promise<MemoryBroker> {
  const broker = new MemoryBroker({ now: () => 1 });
  for (const topic of topics) await broker.createTopic(topic);
  return broker;
}

const tokenOf = async ({ store }: MemoryBroker) => (await store.changes?.(undefined))?.token;
const changedIn = async ({ store }: MemoryBroker, token: string | undefined) =>
  (await store.changes?.(token))?.topics?.toSorted();

const inOrders = (work: TopicWork<MemoryBatch, unknown>) => (broker: MemoryBroker) =>
  broker.store.transaction('orders', work);

const LAYOUT = createLayout({ segments: 2, buckets: 1, nowMs: 1 });

describe('`changes` of a broker in memory', () => {
  it.each<[string, string[], (broker: MemoryBroker) => Promise<unknown>]>([
    ['a write', ['orders'], (broker) => broker.produce('orders', MESSAGES)],
    ['a creation', ['audit'], (broker) => broker.createTopic('audit')],
    ['a new layout', ['orders'], inOrders(async (topic) => topic.saveLayout?.(LAYOUT))],
    ['a copy', ['orders'], inOrders((topic) => topic.append(0, [MESSAGES], 'west'))],
    ['a record', [], inOrders((topic) => topic.put('key', 'text'))],
    ['the creation of a topic that exists', [], (broker) => broker.createTopic('orders')],
  ])('after %s, the store names the topics %j', async (_, topics, change) => {
    const broker = await brokerWith('orders', 'quiet');
    const token = await tokenOf(broker);
    await change(broker);
    expect(await changedIn(broker, token)).toEqual(topics);
  });

  it('the store does not name the topic of a transaction that has thrown', async () => {
    const broker = await brokerWith('orders');
    const token = await tokenOf(broker);
    const failing = inOrders(async (topic) => {
      await topic.saveLayout?.(LAYOUT);
      throw new Error('failed');
    });
    await expect(failing(broker)).rejects.toThrow('failed');
    expect(await changedIn(broker, token)).toEqual([]);
  });

  it('the store returns no list without a token, or for the token of another broker', async () => {
    const [broker, other] = [await brokerWith('orders'), await brokerWith('orders')];
    expect(await changedIn(broker, await tokenOf(broker))).toEqual([]);
    expect(await changedIn(broker, undefined)).toBeUndefined();
    expect(await changedIn(broker, await tokenOf(other))).toBeUndefined();
  });

  it('after random writes, each earlier token gives each later topic exactly once', async () => {
    const names = ['a', 'b', 'c', 'd', 'e'];
    const broker = await brokerWith(...names);
    const random = seededRandom(1);
    const readers: { token: string | undefined; changed: Set<string> }[] = [];
    for (let i = 0; i < 60; i++) {
      readers.push({ token: await tokenOf(broker), changed: new Set() });
      const name = names[Math.floor(random() ** 2 * names.length)] as string;
      await broker.produce(name, MESSAGES);
      for (const { token, changed } of readers) {
        expect(await changedIn(broker, token)).toEqual([...changed.add(name)].sort());
      }
    }
  });
});
