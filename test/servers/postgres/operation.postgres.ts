/** A broker on a PostgreSQL that is locked, slow, full or behind a pooler. */
import { openPostgresStorage, type PostgresStorageOptions } from 'isthmus/adapters/postgres';
import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../../support/storage.js';
import { storagePair } from '../../support/storage-pair.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ fsync: 'off', autovacuum: 'off' });
});
afterAll(() => server.stop());

async function open(schema: string, options: Partial<PostgresStorageOptions> = {}) {
  const storage = await openPostgresStorage({ url: `${server.url}?application_name=${schema}`, schema, ...options });
  onTestFinished(storage.close);
  return storage;
}

async function session() {
  const client = new pg.Client(server.url);
  await client.connect();
  onTestFinished(() => client.end());
  const count = async (query: string) => Number((await client.query(`SELECT ${query} AS count`)).rows[0].count);
  const backends = (where: string) => count(`(SELECT count(*) FROM pg_stat_activity WHERE ${where})`);
  return { run: (sql: string) => client.query(sql), count, backends };
}

async function filled(schema: string, count: number, options: Partial<PostgresStorageOptions> = {}) {
  const storage = await open(schema, options);
  const broker = await brokerOn(storage);
  const topic = await broker.createTopic('orders');
  const producer = topic.producer('app');
  await Promise.all(numbered(0, count).map((message) => producer.send([message])));
  return { storage, broker, topic, producer };
}

it('the server cancels reads of a locked table, so that no backend is left waiting', async () => {
  const storage = await open('locked', { timeoutMs: 1_000 });
  const [holder, watcher] = [await session(), await session()];
  await holder.run('BEGIN; LOCK TABLE locked.records, locked.entries');
  const results = await Promise.allSettled([storage.get(['a']), storage.read('a', 0, { maxEntries: 1, maxBytes: 1 })]);
  expect(results).toMatchObject(Array(2).fill({ reason: { message: expect.stringContaining('statement timeout') } }));
  expect(await watcher.backends(`application_name = 'locked' AND wait_event_type = 'Lock'`)).toBe(0);
});

it('while sends wait for twelve locked segments, another topic is written, and at most two connections wait', async () => {
  const broker = await brokerOn(await open('frozen', { timeoutMs: 120_000 }));
  const [holder, watcher] = [await session(), await session()];
  const [other, ...stuck] = await Promise.all(upTo(13).map((i) => broker.createTopic(`t${i}`)));
  await holder.run(
    `BEGIN; SELECT pg_advisory_xact_lock(hashtextextended('frozen/topic/t' || i || '/segments/0', 0)) FROM generate_series(1, 12) i`,
  );
  const sends = Promise.all([...stuck, ...stuck].map((topic) => topic.producer('app').send(numbered(0, 1))));
  const waiting = () => watcher.backends(`application_name = 'frozen' AND wait_event_type = 'Lock'`);
  await expect.poll(waiting).toBe(2);
  await other?.producer('app').send(numbered(0, 1));
  expect(await waiting()).toBe(2);
  await holder.run('COMMIT');
  await sends;
});

it('a lease is taken and released while all other connections wait for a locked table', async () => {
  const broker = await brokerOn(await open('leases', { maxConnections: 3, timeoutMs: 120_000 }));
  const [holder, watcher] = [await session(), await session()];
  const topics = await Promise.all(upTo(5).map((i) => broker.createTopic(`t${i}`)));
  await holder.run('BEGIN; LOCK TABLE leases.entries');
  const sends = Promise.all(topics.map((topic) => topic.producer('app').send(numbered(0, 1))));
  await expect.poll(() => watcher.backends(`application_name = 'leases' AND wait_event_type = 'Lock'`)).toBe(2);
  await (await broker.lead(new AbortController().signal)).release();
  expect(
    await watcher.count(`(SELECT value::json ->> 'renewals' FROM leases.records WHERE key = 'lease/leader')`),
  ).toBeGreaterThan(0);
  await holder.run('COMMIT');
  await sends;
});

it('a backlog whose deletion takes longer than `timeoutMs` is pruned and deleted, and a send does not wait for all of it', async () => {
  const { broker, topic, producer } = await filled('slow', 2_400, { timeoutMs: 2_000 });
  const admin = await session();
  await admin.run(`CREATE FUNCTION slow.wait() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.002); RETURN OLD; END';
    CREATE TRIGGER wait BEFORE DELETE ON slow.entries FOR EACH ROW EXECUTE FUNCTION slow.wait()`);
  const rows = () => admin.count('(SELECT count(*) FROM slow.entries)');
  await (await (await topic.subscribe('s', { maxEntries: 1_200 })).receive()).acknowledge();
  const pruning = topic.prune();
  await expect.poll(rows, { interval: 5 }).toBeLessThan(2_400);
  await producer.send(numbered(0, 1));
  expect(await rows()).toBeGreaterThan(1_201);
  await pruning;
  expect(await rows()).toBe(1_201);
  await broker.deleteTopic('orders');
  expect(await rows()).toBe(0);
});

it('a backlog is read with one fetched row for each entry, although the statistics are those of an empty table', async () => {
  await open('plan').then(({ close }) => close());
  const admin = await session();
  await admin.run('VACUUM ANALYZE plan.entries');
  const { storage, topic } = await filled('plan', 3_000);
  expect(await drain(await topic.subscribe('s'))).toHaveLength(3_000);
  // A backend reports its counts when it ends.
  await storage.close();
  await expect.poll(() => admin.backends(`application_name = 'plan'`)).toBe(0);
  const fetched = () =>
    admin.count(
      `(SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relid = 'plan.entries'::regclass)`,
    );
  await expect.poll(fetched).toBeGreaterThanOrEqual(3_000);
  expect(await fetched()).toBeLessThan(3_100);
});

async function replicating(name: string, options: Partial<PostgresStorageOptions> = {}) {
  const pair = await storagePair(
    { storage: await open(`${name}_east`, options) },
    { storage: await open(`${name}_west`, options) },
  );
  onTestFinished(pair.stop);
  const topic = await pair.east.broker.createTopic('orders');
  const consumer = await (await pair.west.broker.createTopic('orders', { segments: 2 })).subscribe('s');
  const numbers: number[] = [];
  const received = async () => {
    numbers.push(...(await drain(consumer)));
    return byKey(numbers);
  };
  pair.start();
  return { ...pair, topic, received };
}

it('two clusters replicate behind PgBouncer in transaction mode, which logs no warning', async () => {
  const pooler = await server.startPooler();
  const { received } = await replicating('pooled', { url: pooler.url });
  const producer = (await brokerOn(await open('pooled_east', { url: pooler.url }))).openTopic('orders').producer('app');
  for (const i of upTo(10)) await producer.send(numbered(i * 20, 20));
  await expect.poll(received).toEqual(byKey(upTo(200)));
  expect(pooler.log()).not.toMatch(/WARNING|ERROR|unclean/);
});

it('with `listen: false`, a storage opens no connection for notifications', async () => {
  const admin = await session();
  await Promise.all([open('deaf', { listen: false }), open('listening')]);
  const listeners = (name: string) => admin.backends(`application_name = '${name}' AND query LIKE 'LISTEN%'`);
  await expect.poll(() => listeners('listening')).toBe(1);
  expect(await listeners('deaf')).toBe(0);
});

it('the status of the source names a full disk on the destination, and nothing is lost', async () => {
  const { east, topic, received } = await replicating('full');
  const admin = await session();
  await admin.run(`CREATE FUNCTION full_west.refuse() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'No space left on device'; END$$;
    CREATE TRIGGER refuse BEFORE INSERT ON full_west.entries FOR EACH ROW EXECUTE FUNCTION full_west.refuse()`);
  await topic.producer('app').send(numbered(0, 100));
  const status = () =>
    JSON.stringify(east.supervisor.status(), (_, value) => (typeof value === 'bigint' ? `${value}` : value));
  await expect.poll(status).toContain('No space left on device');
  await admin.run('DROP TRIGGER refuse ON full_west.entries');
  await expect.poll(received).toEqual(byKey(upTo(100)));
});
