/** The ready store on PostgreSQL through stuck locks, a restart and a switchover. */
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { countBackends, startRelay } from '../../../../scripts/postgres/faults.js';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { systemClock } from '../../../../src/platform/index.js';
import { numbered, textsIn } from '../../../replication/ready-store/batches.js';
import { PATIENCE, startPair, writeTo } from '../../../replication/ready-store/cluster.js';
import { clientAt, FAST, newName, storeAt, tablesOf, through } from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);

const IMPATIENT = { timeoutMs: 500 };
const POOL = { max: 4 };

it('the server frees the lock of a connection that has gone silent, and keeps no connection that waits for it', async () => {
  const url = await server.createDatabase(newName());
  const relay = await startRelay(url);
  const lost = await storeAt(relay.url, IMPATIENT);
  onTestFinished(relay.close);
  const store = await storeAt(url, IMPATIENT);
  await writeTo(store, 'orders', 'first');

  const isLocked = Promise.withResolvers<void>();
  const stuck = lost.transaction('orders', async (topic) => {
    // This call takes the lock.
    await topic.keys('');
    void relay.vanishAfter(0);
    isLocked.resolve();
    await topic.put('key', 'lost');
  });
  const hasFailed = expect(stuck).rejects.toThrow();
  await isLocked.promise;
  await writeTo(store, 'mail', 'beside');
  await vi.waitFor(() => writeTo(store, 'orders', 'second'), PATIENCE);
  await hasFailed;
  expect(await textsIn(store, 'orders')).toEqual(['first', 'second']);
  expect(await store.topic('orders').get('key')).toBeOneOf([undefined, null]);
  expect((await countBackends(url)).waiting).toBe(0);
});

it('calls that time out on locked tables leave no connections behind, and store nothing later', async () => {
  const url = await server.createDatabase(newName());
  const store = await storeAt(url, IMPATIENT, POOL);
  await writeTo(store, 'orders', 'first');
  const holder = await clientAt(url);
  await holder.query(`BEGIN; LOCK ${(await tablesOf(url)).map((table) => `isthmus.${table}`).join()}`);

  for (const round of numbered('round', 3)) {
    const calls = [
      ...numbered('topic', 6).map((topic) => writeTo(store, topic, round)),
      store.read('orders'),
      store.listTopics(),
      store.changes?.(undefined),
      store.loadState(),
      store.saveState(round),
      store.topic('orders').facts(),
      store.transaction('orders', (topic) => topic.put('key', round)),
    ];
    expect((await Promise.allSettled(calls)).filter(({ status }) => status === 'fulfilled')).toEqual([]);
  }
  await expect.poll(async () => (await countBackends(url)).waiting).toBe(0);
  await expect.poll(async () => (await countBackends(url)).all).toBeLessThanOrEqual(POOL.max + 1);
  await holder.query('ROLLBACK');
  await writeTo(store, 'orders', 'second');
  expect(await textsIn(store, 'orders')).toEqual(['first', 'second']);
  expect(await store.listTopics()).toEqual(['orders']);
});

it('the producers of a locked topic leave connections for the other topics', async () => {
  const url = await server.createDatabase(newName());
  const store = await storeAt(url, {}, POOL);
  const holder = await clientAt(url);
  await holder.query("BEGIN; SELECT isthmus.append('orders', 'first')");
  const waiting = [];
  for (const text of numbered('order', 3 * POOL.max)) {
    waiting.push(writeTo(store, 'orders', text));
    await writeTo(store, 'mail', text);
  }
  await holder.query('COMMIT');
  await Promise.all(waiting);
  expect(await textsIn(store, 'orders')).toEqual(['first', ...numbered('order', 3 * POOL.max)]);
});

// An `error` event without a listener would fail this run, as it would end a user's process.
it('replication goes on after a crash of the server, although the pools have no listener for errors', async () => {
  const open = async () => storeAt(await server.createDatabase(newName()));
  const { east, west } = await startPair(await open(), await open());
  await east.replication.untilCopied(await east.write('orders', 'before'));
  await server.crashAndRestart();
  await east.replication.untilCopied(await east.write('orders', 'after'));
  expect(await west.texts('orders')).toEqual(['before', 'after']);
});

it('a store follows a switchover although the former primary stays writable, and its peer gets each write once', async () => {
  const url = await server.createDatabase(newName());
  const relay = await startRelay(url);
  onTestFinished(relay.close);
  const { east, west } = await startPair(
    await storeAt(relay.url),
    await storeAt(await server.createDatabase(newName())),
  );
  const before = await east.write('orders', 'before');
  await east.replication.untilCopied(before);

  const replica = await server.startReplica();
  await query(replica.url, 'SELECT pg_promote()');
  relay.moveTo(replica.url);
  // The store looks every 30 s where its address leads.
  const now = systemClock.now.bind(systemClock);
  const later = vi.spyOn(systemClock, 'now').mockImplementation(() => now() + 30_000);
  onTestFinished(() => later.mockRestore());
  const after = await east.write('orders', 'after');
  await east.replication.untilCopied(after);

  expect(after.life).not.toBe(before.life);
  expect(await textsIn(await storeAt(through(replica, url)), 'orders')).toEqual(['before', 'after']);
  expect(await textsIn(await storeAt(url), 'orders')).toEqual(['before']);
  expect(await west.texts('orders')).toEqual(['before', 'after']);
});
