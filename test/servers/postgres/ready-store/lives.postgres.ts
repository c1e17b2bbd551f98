/** The life of the ready store on PostgreSQL. */
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { readAll } from '../../../replication/ready-store/batches.js';
import { lifeOf, PATIENCE, writeTo } from '../../../replication/ready-store/cluster.js';
import {
  backUpTables,
  clientAt,
  copyByTemplate,
  databaseOf,
  FAST,
  NEW_LIFE,
  newName,
  processAt,
  runTool,
  storeAt,
  through,
} from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);

/** Writes from a new process, and returns the life of that write. */
async function write(url: string): Promise<string | undefined> {
  const { store, end } = await processAt(url);
  return (await writeTo(store, 'orders', 'order').finally(end)).life;
}

async function storedLives(url: string): Promise<(string | undefined)[]> {
  return (await readAll(await storeAt(url), 'orders')).map(({ life }) => life);
}

/** The start of the server stays the same, because only the processes of its connections end. */
async function crashOneConnection(url: string): Promise<void> {
  const startOf = async () => (await query(url, 'SELECT pg_postmaster_start_time()::text AS at'))[0]?.at;
  const start = await startOf();
  const [victim, bystander] = [await clientAt(url), await clientAt(url)];
  const ended = new Promise((resolve) => bystander.on('error', resolve));
  process.kill((await victim.query('SELECT pg_backend_pid() AS pid')).rows[0].pid, 'SIGKILL');
  await ended;
  await expect.poll(startOf, PATIENCE).toBe(start);
}

const run = (restore: () => Promise<unknown>) => restore();

it.each<[string, (url: string) => Promise<unknown>]>([
  ['pg_restore --clean', (url) => server.dump(databaseOf(url)).then(run)],
  ['a restore into truncated tables', (url) => backUpTables(url, 'isthmus').then(run)],
  ['the statement of the manual', (url) => query(url, NEW_LIFE)],
  ['a crash of the server', () => server.crashAndRestart()],
  ['a crash of one connection, from which the server recovers', crashOneConnection],
  ['a start from a base backup', () => server.backUp().then(run)],
])('a running process writes with a new life after %s, and an earlier batch keeps its life', async (_, event) => {
  const url = await server.createDatabase(newName());
  const store = await storeAt(url);
  const before = (await writeTo(store, 'orders', 'before')).life;
  const token = (await store.changes?.(undefined))?.token;
  await event(url);
  const after = (await writeTo(store, 'orders', 'after')).life;
  expect(after).not.toBe(before);
  expect(await write(url)).toBe(after);
  expect(await storedLives(url)).toEqual([before, after, after]);
  expect(await store.changes?.(token)).toMatchObject({ topics: undefined });
});

async function restoreElsewhere(url: string): Promise<string> {
  const elsewhere = await server.createDatabase(newName());
  runTool('psql', elsewhere, [], runTool('pg_dump', url));
  return elsewhere;
}

it.each<[string, (url: string) => Promise<string>]>([
  ['CREATE DATABASE ... TEMPLATE', (url) => copyByTemplate(server, url)],
  ['a dump', restoreElsewhere],
])('a copy by %s has its own life, and the original keeps its life', async (_, copyOf) => {
  const url = await server.createDatabase(newName());
  const original = await write(url);
  const copy = await copyOf(url);
  const own = await write(copy);
  expect(own).not.toBe(original);
  expect(await storedLives(copy)).toEqual([original, own]);
  expect(await write(url)).toBe(original);
});

it('a promoted replica has a new life', async () => {
  const primary = await startPostgres(FAST);
  onTestFinished(primary.stop);
  const before = await write(primary.url);
  const replica = await primary.startReplica();
  await replica.takeOver();
  const after = await write(through(replica, primary.url));
  expect(after).not.toBe(before);
  expect(await storedLives(replica.url)).toEqual([before, after]);
});

it('the life stays through a vacuum, and for a connection in another time zone', async () => {
  const url = await server.createDatabase(newName());
  const life = await write(url);
  await query(url, 'VACUUM ANALYZE');
  await query(url, `ALTER DATABASE ${databaseOf(url)} SET timezone = 'Asia/Tokyo'`);
  expect(await write(url)).toBe(life);
});

it('processes that find a store after a crash at the same time all name one life', async () => {
  const url = await server.createDatabase(newName());
  const stores = await Promise.all([1, 2, 3, 4].map(() => storeAt(url)));
  await server.crashAndRestart();
  const writes = stores.map((store, i) => writeTo(store, `topic ${i}`, 'order').then(({ life }) => life));
  const lives = await Promise.all([...writes, ...stores.map(lifeOf)]);
  expect([...new Set(lives)]).toEqual([expect.any(String)]);
});

it.each<[string, () => unknown]>([
  ['of a new store', () => undefined],
  ['after a crash', () => server.crashAndRestart()],
])('an open transaction that has made the first write %s holds up no other topic', async (_, event) => {
  const url = await server.createDatabase(newName());
  const store = await storeAt(url);
  await event();
  const client = await clientAt(url);
  await client.query("BEGIN; SELECT isthmus.append('orders', 'late')");
  const { life } = await writeTo(store, 'mail', 'early');
  await client.query('COMMIT');
  expect(await storedLives(url)).toEqual([life]);
});

it('an open transaction that has begun a life keeps no lock for which a second beginner could wait', async () => {
  const url = await server.createDatabase(newName());
  await storeAt(url);
  await (await clientAt(url)).query('BEGIN; SELECT isthmus.present_life()');
  expect(await query(url, "SELECT FROM pg_locks WHERE locktype = 'advisory'")).toEqual([]);
});
