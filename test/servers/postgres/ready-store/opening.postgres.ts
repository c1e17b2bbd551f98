/** Which databases, schemas and roles the ready store on PostgreSQL accepts. */
import { deleteTopic } from 'isthmus/replication';
import { openPostgresStore } from 'isthmus/replication/postgres';
import { afterAll, expect, it } from 'vitest';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { blocksOf } from '../../../project/manual.js';
import { batchesOf, textsIn } from '../../../replication/ready-store/batches.js';
import { startPair, writeTo } from '../../../replication/ready-store/cluster.js';
import { clientAt, FAST, NEW_LIFE, newName, poolAt, processAt, storeAt, through } from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);
await query(server.url, "CREATE ROLE app LOGIN PASSWORD 'secret'");

const GRANTS = blocksOf('docs/library/ready-stores.md', 'sql').find(({ text }) => text.includes('GRANT'))?.text ?? '';

function asApp(url: string): string {
  return Object.assign(new URL(url), { username: 'app', password: 'secret' }).href;
}

async function databaseWith(statements: string): Promise<string> {
  const url = await server.createDatabase(newName());
  await query(url, statements);
  return url;
}

async function storeWith(statements: string): Promise<string> {
  const url = await server.createDatabase(newName());
  const { store, end } = await processAt(url);
  await writeTo(store, 'orders', 'first').finally(end);
  await query(url, statements);
  return url;
}

/** Each schema, relation and function that a user has made, and the rows of each table. */
function contentsOf(url: string): Promise<unknown> {
  return query(
    url,
    `SELECT nspname AS name, NULL AS rows FROM pg_namespace
    UNION ALL SELECT proname, NULL FROM pg_proc WHERE oid >= 16384
    UNION ALL SELECT relname, CASE WHEN relkind = 'r' AND (relpersistence = 'p' OR NOT pg_is_in_recovery())
      THEN query_to_xml('TABLE ' || oid::regclass, true, false, '')::text END FROM pg_class WHERE oid >= 16384
    ORDER BY 1`,
  );
}

async function expectRefusal(url: string, reason: RegExp, loginUrl = url): Promise<string> {
  const before = await contentsOf(url);
  const pool = poolAt(loginUrl);
  const error = await openPostgresStore(pool).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ name: 'IsthmusError', code: 'invalidState', message: expect.stringMatching(reason) });
  expect(await contentsOf(url)).toEqual(before);
  expect(pool.totalCount).toBe(pool.idleCount);
  return String(error);
}

it.each([
  ['a table `topics`', 'CREATE TABLE isthmus.topics (id int); INSERT INTO isthmus.topics VALUES (1)'],
  ['a table `nodes`', 'CREATE TABLE isthmus.nodes (id int)'],
  ['a table `ready_store`', 'CREATE TABLE isthmus.ready_store (id int)'],
  ['a function `append`', "CREATE FUNCTION isthmus.append(text, bytea) RETURNS int LANGUAGE sql AS 'SELECT 1'"],
])('a schema with %s of another program is refused, and stays unchanged', async (_, statements) => {
  const url = await databaseWith(`CREATE SCHEMA isthmus; ${statements}`);
  await expectRefusal(url, /"isthmus" has objects of another program.*options\.schema/);
  await writeTo(await storeAt(url, { schema: 'user' }), 'orders', 'in a schema whose name is a keyword');
});

it.each([
  ['of a later version', 'UPDATE isthmus.ready_store SET version = 99', /99/],
  ['that lacks a table', 'DROP TABLE isthmus.topic_records', /lacks .*topic_records/],
  ['that lacks a key', 'ALTER TABLE isthmus.topics DROP CONSTRAINT topics_pkey', /lacks .*topics_pkey/],
  ['that lacks its version', 'DELETE FROM isthmus.ready_store', /ready_store has 0 rows/],
])('a store %s is refused, and stays unchanged', async (_, statements, reason) => {
  await expectRefusal(await storeWith(statements), reason);
});

it('a database that is not in UTF-8 is refused, and stays unchanged', async () => {
  await query(server.url, "CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0");
  await expectRefusal(new URL('latin', server.url).href, /LATIN1: must have UTF8/);
});

it('a standby is refused', async () => {
  const url = await storeWith('SELECT');
  await expectRefusal(through(await server.startReplica(), url), /standby: must lead to the primary/);
});

it('a role that may create nothing is refused, and opens the store after the statement that the error names', async () => {
  const url = await server.createDatabase(newName());
  const error = await expectRefusal(url, /the role app cannot create/, asApp(url));
  await query(url, /CREATE SCHEMA [^,]*/.exec(error)?.[0] ?? '');
  await writeTo(await storeAt(asApp(url)), 'orders', 'order');
});

it.each([
  ['no privilege', 'SELECT'],
  ['all privileges but one', `${GRANTS}; REVOKE DELETE ON isthmus.runs FROM app`],
])('a role with %s is refused, and opens the store after the grants that the error names', async (_, statements) => {
  const url = await storeWith(statements);
  const error = await expectRefusal(url, /the role app lacks privileges/, asApp(url));
  await query(url, /GRANT .*/.exec(error)?.[0] ?? '');
  await writeTo(await storeAt(asApp(url)), 'orders', 'order');
});

it('a role with only the grants of the manual can append, replicate, and delete', async () => {
  const url = asApp(await storeWith(GRANTS));
  await query(url, NEW_LIFE);
  const { east, west } = await startPair(await storeAt(url), await storeAt(asApp(await storeWith(GRANTS))));
  await east.write('mail', 'from the program');
  await query(url, "SELECT isthmus.append('mail', 'from SQL')");
  await east.replication.untilAllCopied();
  expect(await west.texts('mail')).toEqual(['from the program', 'from SQL']);
  expect(await east.store.deleteOldBatches({ replication: 'none', keepMs: 0, topic: 'mail' })).toBe(2);
  await deleteTopic(west.store, 'mail');
  await west.store.deleteOldBatches({ replication: west.replication, keepMs: 0 });
  expect([east.reports, west.reports]).toEqual([[], []]);
});

it('processes that open an empty database at once all get the same store', async () => {
  const url = await server.createDatabase(newName());
  const stores = await Promise.all(Array.from({ length: 6 }, () => storeAt(url)));
  const writes = await Promise.all(stores.map((store) => writeTo(store, 'orders', 'order')));
  expect(new Set(writes.map(({ life }) => life)).size).toBe(1);
  expect(await textsIn(await storeAt(url), 'orders')).toHaveLength(6);
});

it('the store leaves the settings of its connections as they were', async () => {
  const url = await server.createDatabase(newName());
  const { pool, store } = await processAt(url, {}, { max: 1, options: '-c synchronous_commit=off' });
  const changed = async () =>
    (await pool.query("SELECT name FROM pg_settings WHERE source = 'session' OR setting <> reset_val")).rows;
  const before = await changed();
  await writeTo(store, 'orders', 'order');
  await store.transaction('orders', (topic) => topic.keys(''));
  await store.deleteOldBatches({ replication: 'none', keepMs: 0 });
  expect(await changed()).toEqual(before);
});

it('a pool as the client of an append, and a client in place of the options, are refused', async () => {
  const url = await server.createDatabase(newName());
  const { pool, store } = await processAt(url);
  for (const options of [{ client: pool }, await clientAt(url)]) {
    const appending = store.append('orders', batchesOf('order'), options as never);
    await expect(appending).rejects.toMatchObject({ code: 'invalidArgument' });
  }
  expect(await store.listTopics()).toEqual([]);
});

it('a store in a renamed schema leaves a new store under the former name alone', async () => {
  const url = await storeWith('ALTER SCHEMA isthmus RENAME TO staging');
  const live = await storeAt(url);
  await writeTo(live, 'orders', 'live');
  const staging = await storeAt(url, { schema: 'staging' });
  await writeTo(staging, 'orders', 'test');
  expect(await textsIn(staging, 'orders')).toEqual(['first', 'test']);
  expect(await staging.deleteOldBatches({ replication: 'none', keepMs: 0 })).toBe(2);
  expect(await textsIn(live, 'orders')).toEqual(['live']);
});
