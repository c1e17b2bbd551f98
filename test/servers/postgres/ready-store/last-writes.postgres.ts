/** A transaction begins with the values that the last one of its process has left. Another process can have changed them. */
import { deleteTopic, type TopicWrites } from 'isthmus/replication';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { batchesOf, textsIn } from '../../../replication/ready-store/batches.js';
import { lifeOf, writeTo } from '../../../replication/ready-store/cluster.js';
import { FAST, NEW_LIFE, newName, processAt, storeAt } from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);

it('after its first transaction on a topic, a process stores copies with one statement', async () => {
  const { pool, store } = await processAt(server.url, {}, { max: 1 });
  const storeCopy = (text: string) =>
    store.transaction('orders', async (topic) => {
      await topic.facts();
      await topic.put('window', `${await topic.get('window')} ${text}`);
      await topic.append(0, batchesOf(text), 'west');
    });
  await writeTo(store, 'orders', 'own');
  await storeCopy('a');

  const client = await pool.connect();
  const sent = vi.spyOn(client, 'query');
  onTestFinished(() => sent.mockRestore());
  client.release();
  for (const text of ['b', 'c']) await storeCopy(text);
  expect(sent).toHaveBeenCalledTimes(2);
  expect(await textsIn(store, 'orders')).toEqual(['own', 'a', 'b', 'c']);
});

type Topic = TopicWrites<Uint8Array>;

async function countIn(topic: Topic): Promise<number> {
  await topic.facts();
  return Number((await topic.get('count')) ?? 0);
}

const increment = async (topic: Topic) => topic.put('count', String((await countIn(topic)) + 1));

/** `own` remembers the count 1. */
async function twoProcesses() {
  const url = await server.createDatabase(newName());
  const [own, other] = [await storeAt(url), await storeAt(url)];
  await writeTo(own, 'orders', 'order');
  await own.transaction('orders', increment);
  return { url, own, other };
}

it.each<[string, (topic: Topic) => Promise<number>]>([
  ['only reads', countIn],
  ['writes', (topic) => countIn(topic).then((count) => topic.put('seen', 'yes').then(() => count))],
  ['takes the lock', (topic) => countIn(topic).then((count) => topic.keys('').then(() => count))],
  ['throws for an old value', (topic) => countIn(topic).then((count) => (count < 2 ? Promise.reject(count) : count))],
])('a transaction that %s has the record of the other process', async (_, work) => {
  const { own, other } = await twoProcesses();
  await other.transaction('orders', increment);
  expect(await own.transaction('orders', work)).toBe(2);
});

it('a transaction sees that the other process has deleted the topic', async () => {
  const { own, other } = await twoProcesses();
  await deleteTopic(other, 'orders');
  expect(await own.transaction('orders', (topic) => topic.facts())).toMatchObject({ exists: false, generation: 1 });
});

it('a transaction that writes sees a new life', async () => {
  const { url, own } = await twoProcesses();
  await query(url, NEW_LIFE);
  const seen = await own.transaction('orders', (topic) => increment(topic).then(topic.facts));
  expect(seen?.life).toBe(await lifeOf(own));
});

it('processes that take turns lose no write, and rarely run their work twice', async () => {
  const { own, other } = await twoProcesses();
  let runs = 0;
  for (let turn = 0; turn < 100; turn++) {
    await (turn % 2 === 0 ? other : own).transaction('orders', (topic) => {
      runs++;
      return increment(topic);
    });
  }
  expect(await own.topic('orders').get('count')).toBe('101');
  expect(runs).toBeLessThanOrEqual(104);
});
