/** The life of the store of "The store on PostgreSQL" in docs/library/replicate-cluster.md. */
import { execFileSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { findPostgres, type PostgresServer, query, startPostgres } from '../../../scripts/postgres/server.js';
import { manual, PATIENCE, poolAt } from './manual-cluster.js';
import { copyByTemplate, databaseOf, newDatabase } from './manual-databases.js';

const LIMIT = { maxBatches: 100, maxBytes: 1_000 };

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ fsync: 'off' });
});
afterAll(() => server?.stop());

/** Writes from a new process, and returns the life of that write. */
async function write(url: string): Promise<string | undefined> {
  const pool = poolAt(url);
  const { life } = await manual.produce(pool, 'orders', 'order').finally(() => pool.end());
  return life;
}

async function storedLives(url: string): Promise<(string | undefined)[]> {
  const { batches } = await manual.postgresStore(poolAt(url)).topic('orders').read(0, undefined, LIMIT);
  return batches.map(({ life }) => life);
}

function runTool(name: string, url: string, input = ''): string {
  const programs = dirname(realpathSync(join(findPostgres() ?? '', 'initdb')));
  return execFileSync(join(programs, name), [`--dbname=${url}`], { input, encoding: 'utf8' });
}

/** The start of the server stays the same, because only the processes of its connections end. */
async function crashOneConnection(url: string): Promise<string> {
  const startOf = async () => (await query(url, 'SELECT pg_postmaster_start_time()::text AS at'))[0]?.at;
  const start = await startOf();
  const pool = poolAt(url);
  const { rows } = await pool.query('SELECT pg_backend_pid() AS pid');
  const bystander = await poolAt(url).connect();
  const ended = new Promise((resolve) => bystander.on('error', resolve));
  process.kill(rows[0].pid, 'SIGKILL');
  await ended;
  bystander.release(true);
  await expect.poll(startOf, PATIENCE).toBe(start);
  return url;
}

const SAVE_ROWS = 'CREATE TABLE old_topics AS TABLE topics; CREATE TABLE old_batches AS TABLE batches';
const INSERT_ROWS = 'INSERT INTO topics TABLE old_topics; INSERT INTO batches TABLE old_batches';

/** Each event returns the URL at which the store goes on. */
const EVENTS: readonly (readonly [string, (url: string) => Promise<string>])[] = [
  ['a copy by CREATE DATABASE ... TEMPLATE', (url) => copyByTemplate(server, url)],
  [
    'a dump that is restored in another database',
    async (url) => {
      const elsewhere = await newDatabase(server, '');
      runTool('psql', elsewhere, runTool('pg_dump', url));
      return elsewhere;
    },
  ],
  [
    'a dump that is restored in place',
    async (url) => {
      const restore = await server.dump(databaseOf(url));
      await restore();
      return url;
    },
  ],
  [
    'a restore of the rows into truncated tables',
    (url) => query(url, `${SAVE_ROWS}; TRUNCATE topics, batches; ${INSERT_ROWS}`).then(() => url),
  ],
  [
    'a restore of the rows with DELETE and INSERT, and the step of the manual',
    async (url) => {
      await query(url, `${SAVE_ROWS}; DELETE FROM topics; DELETE FROM batches; ${INSERT_ROWS}`);
      await query(url, 'DELETE FROM lives');
      return url;
    },
  ],
  ['a crash of the server', (url) => server.crashAndRestart().then(() => url)],
  ['a crash of one connection, from which the server recovers', crashOneConnection],
  [
    'a start from a base backup',
    async (url) => {
      const restore = await server.backUp();
      await restore();
      return url;
    },
  ],
];

it.each(EVENTS)('the first write has a new life after %s, and an earlier batch keeps its life', async (_, event) => {
  const url = await newDatabase(server);
  const before = await write(url);
  const next = await event(url);
  const after = await write(next);
  expect(after).not.toBe(before);
  expect(await storedLives(next)).toEqual([before, after]);
});

it('the first write has a new life after a promotion, and an earlier batch keeps its life', async () => {
  const primary = await startPostgres({ fsync: 'off' });
  onTestFinished(primary.stop);
  const url = await newDatabase(primary);
  const before = await write(url);
  const replica = await primary.startReplica();
  await replica.takeOver();
  const promoted = new URL(databaseOf(url), replica.url).href;
  const after = await write(promoted);
  expect(after).not.toBe(before);
  expect(await storedLives(promoted)).toEqual([before, after]);
});

it('a life that was stored before a start of the server does not count afterwards', async () => {
  const url = await newDatabase(server);
  const before = await write(url);
  // A clean shutdown keeps an unlogged table, as a copy of a stopped server's folder does.
  await query(url, 'CREATE TABLE kept AS TABLE lives');
  await server.crashAndRestart();
  await query(url, 'INSERT INTO lives TABLE kept');
  expect(await write(url)).not.toBe(before);
});

it('the life stays through a copy, a dump, a vacuum, and a connection in another time zone', async () => {
  const url = await newDatabase(server);
  const life = await write(url);
  await write(await copyByTemplate(server, url));
  await server.dump(databaseOf(url));
  await query(url, 'VACUUM ANALYZE');
  await query(url, `ALTER DATABASE ${databaseOf(url)} SET timezone = 'Asia/Tokyo'`);
  expect(await write(url)).toBe(life);
});

it('processes that find a new place at the same time all name one life', async () => {
  const url = await newDatabase(server);
  const first = manual.postgresStore(poolAt(url));
  const { life, others } = await first.transaction('first', async (topic) => {
    const facts = await topic.facts();
    const writes = ['a', 'b', 'c'].map((name) => manual.produce(poolAt(url), name, 'order'));
    const read = manual.postgresStore(poolAt(url)).topic('first').facts();
    await expect.poll(() => query(url, 'SELECT FROM pg_locks WHERE NOT granted'), PATIENCE).toHaveLength(4);
    return { life: facts?.life, others: [...writes, read] };
  });
  expect(life).toEqual(expect.any(String));
  expect((await Promise.all(others)).map((one) => one?.life)).toEqual([life, life, life, life]);
});

it('facts writes nothing once the life is stored', async () => {
  const url = await newDatabase(server);
  const life = await write(url);
  await query(url, `ALTER DATABASE ${databaseOf(url)} SET default_transaction_read_only = on`);
  expect(await manual.postgresStore(poolAt(url)).topic('orders').facts()).toEqual({
    exists: true,
    generation: 0,
    life,
  });
});
