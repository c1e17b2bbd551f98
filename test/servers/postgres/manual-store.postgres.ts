/** Runs the store of "The store on PostgreSQL" in docs/library/replicate-cluster.md, as a user would paste it. */
import { deleteTopic, formatSourcePosition } from 'isthmus/replication';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { manual, PATIENCE, startCluster } from './manual-cluster.js';
import { newDatabase } from './manual-databases.js';

let server: PostgresServer;

beforeAll(async () => {
  server = await startPostgres({ fsync: 'off' });
});
afterAll(() => server?.stop());

async function cluster(name: string) {
  return startCluster(name, await newDatabase(server));
}

async function twoClusters() {
  const [east, west] = [await cluster('east'), await cluster('west')];
  await east.replication.addPeer('west', { send: west.replication.receive });
  await west.replication.addPeer('east', { send: east.replication.receive });
  return { east, west };
}

it('two clusters that create a topic and write to it at once get each message once, in the order of its producer', async () => {
  const { east, west } = await twoClusters();
  const producers = [east, east, east, west, west, west].map((side, id) => ({
    side,
    id,
    messages: Array.from({ length: 50 }, (_, i) => `${id}-${i}`),
  }));
  await Promise.all(
    producers.map(async ({ side, messages }) => {
      for (const message of messages) {
        await side.produce('orders', message);
        side.replication.wake('orders');
      }
    }),
  );
  for (const side of [east, west]) await side.replication.untilAllCopied();
  for (const side of [east, west]) {
    const stored = await side.data('orders');
    for (const { id, messages } of producers)
      expect(stored.filter((one) => one.startsWith(`${id}-`))).toEqual(messages);
    expect(side.reports).toEqual([]);
  }
});

it('a topic that is created again gets no deleted message, and a late retention deletes nothing of it', async () => {
  const { east, west } = await twoClusters();
  const old = await east.produce('orders', 'old');
  await east.replication.untilCopied(old);
  await deleteTopic(west.store, 'orders');
  const fresh = await west.produce('orders', 'new');
  await manual.deleteBatches(west.pool, old.topic, fresh.position);
  await vi.waitFor(() => expect(east.reports.map(({ code }) => code)).toContain('topicWaits'), PATIENCE);
  await deleteTopic(east.store, 'orders');
  await west.replication.untilCopied(fresh);
  expect([await east.data('orders'), await west.data('orders')]).toEqual([['new'], ['new']]);
});

it('a cluster that joins learns the generation of a deleted topic, and can create that name', async () => {
  const [east, west] = [await cluster('east'), await cluster('west')];
  await east.produce('orders', 'old');
  await deleteTopic(east.store, 'orders');
  await west.replication.addPeer('east', { send: east.replication.receive });
  const learned = { exists: false, generation: 1, life: expect.any(String) };
  await vi.waitFor(async () => expect(await west.store.topic('orders').facts()).toEqual(learned), PATIENCE);
  await west.replication.untilCopied(await west.produce('orders', 'new'));
  expect(await east.data('orders')).toEqual(['new']);
});

it('a deletion up to deletableUpTo is no loss, and an earlier deletion is reported with its position', async () => {
  const { east, west } = await twoClusters();
  const { topic, position } = await east.produce('orders', 'copied');
  await vi.waitFor(() => expect(east.replication.deletableUpTo(topic)).toEqual(position), PATIENCE);
  await manual.deleteBatches(east.pool, topic, position);
  await east.replication.pause('west');
  const lost = await east.produce('orders', 'lost');
  await manual.deleteBatches(east.pool, topic, lost.position);
  const kept = await east.produce('orders', 'kept');
  await east.replication.resume('west');
  await east.replication.untilCopied(kept);
  expect(await west.data('orders')).toEqual(['copied', 'kept']);
  expect(east.reports).toMatchObject([{ code: 'trimmed', upTo: formatSourcePosition(lost.position) }]);
});

it('a deletion of copies alone is no loss', async () => {
  const { east, west } = await twoClusters();
  await west.replication.pause('east');
  const { topic } = await east.produce('orders', 'copy');
  await east.replication.untilAllCopied();
  await manual.deleteBatches(west.pool, topic, { ledgerId: 2n ** 62n, entryId: 0n });
  await west.replication.resume('east');
  await west.replication.untilCopied(await west.produce('orders', 'own'));
  expect([await west.data('orders'), west.reports]).toEqual([['own'], []]);
});

it('a peer that joins at the latest message gets only later ones', async () => {
  const [east, west] = [await cluster('east'), await cluster('west')];
  await east.produce('orders', 'old');
  await east.replication.addPeer('west', { send: west.replication.receive, startAt: 'latest' });
  await east.replication.untilCopied(await east.produce('orders', 'new'));
  expect(await west.data('orders')).toEqual(['new']);
});

it('a transaction that throws, or whose connection ends, stores nothing and frees the lock', async () => {
  const { store, pool, produce } = await cluster('east');
  await produce('orders', 'first');
  const holder = "SELECT pg_terminate_backend(pid, 5000) FROM pg_locks WHERE locktype = 'advisory'";
  for (const fail of [() => Promise.reject(new Error('no')), () => pool.query(holder)]) {
    const work = store.transaction('orders', (topic) => topic.put('a_', 'lost').then(fail));
    await expect(work).rejects.toThrow();
  }
  const keys = await store.transaction('orders', async (topic) => {
    for (const key of ['a_1', 'ab']) await topic.put(key, 'kept');
    return topic.keys('a_');
  });
  expect(keys).toEqual(['a_1']);
});
