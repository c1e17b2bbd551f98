/** The destination under `transaction_timeout`, which exists from PostgreSQL 17 on. */
import { setTimeout as wait } from 'node:timers/promises';
import type pg from 'pg';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { startNewerPostgres } from '../../../../scripts/postgres/newer-server.js';
import type { PostgresServer } from '../../../../scripts/postgres/server.js';
import { type Options, offer, open, ordersOf, poolOf } from '../destination-stage.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startNewerPostgres(17);
}, 600_000);
afterAll(() => server?.stop());

it.each<[string, (client: pg.PoolClient, ms: number) => Promise<unknown>]>([
  ['a statement', (client, ms) => client.query('select pg_sleep($1)', [ms / 1_000])],
  ['its own code', (_, ms) => wait(ms)],
])('a write that exceeds transaction_timeout in %s fails once, and then gets lists that fit', async (name, linger) => {
  const url = await server.createDatabase(name.replaceAll(' ', '_'));
  const judge = poolOf(url);
  await judge.query(
    `create table ids (id int); alter database ${name.replaceAll(' ', '_')} set transaction_timeout = '2s'`,
  );
  const write = vi.fn<Options['write']>(async (client, records) => {
    await linger(client, 10 * records.length);
    await client.query('insert into ids select unnest($1::int[])', [records.map(({ id }) => id)]);
  });
  const destination = await open(url, { write });
  await expect(offer(destination, ordersOf(480))).rejects.toThrow('transaction timeout');
  // Lists that only doubled would have 60, 120 and 240 records, and would exceed the timeout again.
  await offer(destination, ordersOf(480));
  const [whole, shortened, ...later] = write.mock.calls.map(([, records]) => records.length);
  expect([whole, shortened]).toEqual([480, 60]);
  expect(Math.max(...later)).toBeLessThanOrEqual(100);
  const { rows } = await judge.query('select count(*)::int as all, count(distinct id)::int as distinct from ids');
  expect(rows).toEqual([{ all: 480, distinct: 480 }]);
});
