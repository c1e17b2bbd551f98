/** Calls of the ready store on PostgreSQL during a restore. */
import { afterAll, expect, it } from 'vitest';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { readAll, textsIn } from '../../../replication/ready-store/batches.js';
import { lifeOf, PATIENCE, writeTo } from '../../../replication/ready-store/cluster.js';
import { clientAt, FAST, newName, runTool, storeAt, tablesOf } from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);

async function filledStore() {
  const url = await server.createDatabase(newName());
  const store = await storeAt(url);
  const { life } = await writeTo(store, 'orders', 'before');
  return { url, store, life };
}

/** Starts `call` while a restore in one transaction holds the tables. */
async function duringRestore<Result>(url: string, call: () => Promise<Result>): Promise<Result> {
  const restorer = await clientAt(url);
  await restorer.query(`BEGIN; CREATE TEMPORARY TABLE backup AS TABLE isthmus.topics;
    TRUNCATE isthmus.topics, isthmus.logs, isthmus.runs; INSERT INTO isthmus.topics TABLE backup`);
  const result = call();
  await expect.poll(() => query(url, 'SELECT FROM pg_locks WHERE NOT granted'), PATIENCE).toHaveLength(1);
  await restorer.query('COMMIT');
  return result;
}

it('a write that has waited for a restore has the new life', async () => {
  const { url, store, life } = await filledStore();
  await duringRestore(url, () => query(url, "SELECT isthmus.append('orders', 'after')"));
  expect(await readAll(store, 'orders')).toMatchObject([{ life: await lifeOf(store) }]);
  expect(await lifeOf(store)).not.toBe(life);
});

it('a read that has waited for a restore does not call its topic deleted', async () => {
  const { url, store } = await filledStore();
  const read = () => store.topic('orders').read(0, undefined, { maxBatches: 10, maxBytes: 1_000 });
  expect((await duringRestore(url, read)).factsAtEnd?.exists).not.toBe(false);
});

it('between the steps of a restore without a transaction, each call fails, and changes nothing', async () => {
  const { url, store } = await filledStore();
  const sections = ['pre-data', 'data', 'post-data'].map((name) => runTool('pg_dump', url, [`--section=${name}`]));
  await query(url, 'DROP SCHEMA isthmus CASCADE');
  for (const [i, section] of sections.entries()) {
    runTool('psql', url, ['--set=ON_ERROR_STOP=1'], section);
    if (i === sections.length - 1) break;
    await expect(writeTo(store, 'orders', 'early')).rejects.toThrow(/restore/);
    await expect(query(url, "SELECT isthmus.append('orders', 'early')")).rejects.toThrow(/restore/);
    await expect(store.read('orders')).rejects.toThrow(/restore/);
    await expect(store.transaction('orders', (topic) => topic.keys(''))).rejects.toThrow(/restore/);
  }
  await writeTo(store, 'orders', 'after');
  expect(await textsIn(store, 'orders')).toEqual(['before', 'after']);
});

it('while a restore fills emptied tables one by one, no write creates a topic that is still to come', async () => {
  const { url, store } = await filledStore();
  const tables = await tablesOf(url);
  const dumps = tables.map((table) => runTool('pg_dump', url, ['--data-only', `--table=isthmus.${table}`]));
  await query(url, `TRUNCATE ${tables.map((table) => `isthmus.${table}`).join()}`);
  for (const dump of dumps) {
    await expect(writeTo(store, 'orders', 'early')).rejects.toThrow(/restore/);
    runTool('psql', url, ['--set=ON_ERROR_STOP=1'], dump);
  }
  await writeTo(store, 'orders', 'after');
  expect(await textsIn(store, 'orders')).toEqual(['before', 'after']);
});
