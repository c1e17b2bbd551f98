/** The work of the ready store on PostgreSQL for a topic with a large backlog, in rows. */
import { deleteTopic } from 'isthmus/replication';
import { openPostgresStore } from 'isthmus/replication/postgres';
import pg from 'pg';
import { afterAll, expect, it } from 'vitest';
import { countBackends } from '../../../../scripts/postgres/faults.js';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { readAll, textsIn } from '../../../replication/ready-store/batches.js';
import { writeTo } from '../../../replication/ready-store/cluster.js';
import { copyByTemplate, FAST, processAt, storeAt, tablesOf } from './stage.js';

const BACKLOG = 20_000;
const QUIET = { topics: 200, batches: 4_000 };

const server = await startPostgres({ ...FAST, autovacuum: 'off' });
afterAll(server.stop);

/** Each batch has its own transaction, so no two batches share a row. */
async function filledDatabase(): Promise<string> {
  const url = await server.createDatabase('filled');
  const pool = new pg.Pool({ connectionString: url });
  await (await openPostgresStore(pool)).close();
  await pool.end();
  await query(
    url,
    `DO $$ BEGIN
      FOR i IN 1..${BACKLOG} LOOP
        PERFORM isthmus.append('orders', repeat('x', 1000)::bytea);
        IF i <= ${QUIET.batches} THEN PERFORM isthmus.append('quiet ' || i % ${QUIET.topics}, 'quiet'); END IF;
        COMMIT;
      END LOOP;
    END $$`,
  );
  return url;
}
const filled = await filledDatabase();

/** A connection reports its counts when it ends. */
async function rowsFetched(url: string): Promise<number> {
  await expect.poll(async () => (await countBackends(url)).all).toBe(0);
  const [row] = await query(
    url,
    `SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables) + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes) AS count`,
  );
  return Number(row?.count);
}

it.each([
  ['fresh statistics', 'ANALYZE'],
  ['no statistics', 'SELECT'],
])('a backlog that is read in pages is fetched about once, with %s', async (_, preparation) => {
  const url = await copyByTemplate(server, filled);
  await query(url, preparation);
  const before = await rowsFetched(url);
  const { store, end } = await processAt(url);
  expect(await readAll(store, 'orders')).toHaveLength(BACKLOG);
  await end();
  const fetched = (await rowsFetched(url)) - before;
  expect(fetched).toBeGreaterThanOrEqual(BACKLOG);
  expect(fetched).toBeLessThan(3 * BACKLOG);
});

/** The returned function gives the number of deleted rows: in all, and in the largest transaction. */
async function watchDeletions(url: string): Promise<() => Promise<{ all: number; most: number }>> {
  const triggers = (await tablesOf(url)).map(
    (table) =>
      `CREATE TRIGGER counts AFTER DELETE ON isthmus.${table} REFERENCING OLD TABLE AS gone EXECUTE FUNCTION note()`,
  );
  await query(
    url,
    `CREATE TABLE public.deletions (transaction xid8, count int);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
      BEGIN INSERT INTO public.deletions SELECT pg_current_xact_id(), count(*) FROM gone; RETURN NULL; END $$;
    ${triggers.join(';')}`,
  );
  return async () => {
    const rows = await query(url, 'SELECT sum(count)::int AS count FROM public.deletions GROUP BY transaction');
    const counts = rows.map((row) => row.count);
    return { all: counts.reduce((sum, count) => sum + count, 0), most: Math.max(...counts) };
  };
}

it('one call deletes a backlog in small transactions, and each write of a producer meanwhile is stored', async () => {
  const url = await copyByTemplate(server, filled);
  const store = await storeAt(url);
  const deletions = await watchDeletions(url);
  const last = await store.topic('orders').lastPosition?.(0);

  let isOver = false;
  const deleting = store
    .deleteOldBatches({ topic: 'orders', replication: 'none', keepMs: 0, consumedUpTo: () => last })
    .finally(() => {
      isOver = true;
    });
  const written: string[] = [];
  while (!isOver) {
    const text = `new ${written.length}`;
    await writeTo(store, 'orders', text);
    written.push(text);
  }
  expect(await deleting).toBe(BACKLOG);
  expect(await textsIn(store, 'orders')).toEqual(written);
  expect((await deletions()).most).toBeLessThanOrEqual(BACKLOG / 2);
});

it('a topic with a backlog is deleted in small transactions, and the next retention leaves none of its rows', async () => {
  const url = await copyByTemplate(server, filled);
  const store = await storeAt(url);
  const deletions = await watchDeletions(url);
  await deleteTopic(store, 'orders');
  await writeTo(store, 'orders', 'new');
  expect(await textsIn(store, 'orders')).toEqual(['new']);

  await store.deleteOldBatches({ replication: 'none', keepMs: 3_600_000 });
  const { all, most } = await deletions();
  expect(all).toBeGreaterThanOrEqual(BACKLOG);
  expect(most).toBeLessThanOrEqual(BACKLOG / 2);
  expect(await textsIn(store, 'orders')).toEqual(['new']);
  expect(await textsIn(store, 'quiet 0')).toHaveLength(QUIET.batches / QUIET.topics);
});
