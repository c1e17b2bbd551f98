/** The destination with the SQL that applications write. The query builders are in `long/recipes.long.ts`. */
import { setTimeout as wait } from 'node:timers/promises';
import { binaryArray, openPostgresDestination } from 'isthmus/adapters/postgres';
import pg from 'pg';
import { describe, expect, it, vi } from 'vitest';
import {
  copy,
  exactly,
  OPTIONS,
  type Options,
  offer,
  open,
  ordersOf,
  poolOf,
  Stage,
  staged,
} from './destination-stage.js';

const stage = new Stage();
const brokenAt = (bad: number) => (id: number) => (id === bad ? '\0' : '{}');

describe('a staging table', () => {
  it.each(['delete rows', 'drop'] as const)(
    'with "on commit %s" stores each record beside a bad one once',
    async (end) => {
      await stage.sql('alter table orders drop constraint orders_pkey');
      await offer(await open(stage.url, { write: staged(end) }), ordersOf(1_000, brokenAt(500)));
      expect(await stage.figures()).toEqual(exactly(999, 1));
    },
  );

  it('stores each record once after a passing exception', async () => {
    await stage.sql('alter table orders drop constraint orders_pkey');
    const write = vi.fn(staged('delete rows')).mockRejectedValueOnce(new Error('the registry is down'));
    copy(ordersOf(1_000), await open(stage.url, { write, onRejected: undefined }));
    await expect.poll(stage.figures).toEqual(exactly(1_000));
  });
});

it('the records before a blocked record are stored, and a retry costs one value of a sequence', async () => {
  // A foreign key is checked after all rows of the statement are inserted.
  await stage.sql(`create table parents (id int8 primary key);
    insert into parents select id from generate_series(0, 1399) as id where id <> 1000;
    alter table orders add foreign key (id) references parents`);
  const destination = await open(stage.url, { onRejected: undefined });
  const retry = async (times: number): Promise<number> => {
    for (let i = 0; i < times; i++) await expect(offer(destination, ordersOf(1_400))).rejects.toThrow('position 1000');
    return Number(await stage.sql('select last_value from orders_n_seq'));
  };
  const before = await retry(9);
  expect(await retry(7)).toBe(before + 7);
  expect(await stage.figures()).toEqual(exactly(1_000));
});

it.each<[string, (client: pg.PoolClient) => Promise<unknown>]>([
  ['one statement', (client) => client.query('select pg_sleep(60)')],
  ['its own code', () => wait(1_500)],
  [
    'many statements',
    async (client) => {
      for (;;) await client.query('select pg_sleep(0.05)');
    },
  ],
])('a write that times out in %s gets a shorter list', async (_, linger) => {
  const write = vi.fn<Options['write']>(OPTIONS.write).mockImplementationOnce(linger);
  const destination = await open(stage.url, { write, timeoutMs: 1_000 });
  await expect(offer(destination, ordersOf(80))).rejects.toThrow('timeout');
  await offer(destination, ordersOf(80));
  expect(write.mock.calls.slice(0, 2).map(([, records]) => records.length)).toEqual([80, 10]);
  expect(await stage.figures()).toEqual(exactly(80));
});

it('an upsert with repeated keys stays right, is reported, and has one deferred check for each record', async () => {
  await stage.sql(`create table latest (key int primary key, id int); create sequence checks;
    create function count_check() returns trigger language plpgsql
      as $$ begin perform nextval('checks'); return null; end $$;
    create constraint trigger counted after insert or update on latest initially deferred
      for each row execute function count_check()`);
  const upsert = `insert into latest select id / 16 * 8 + id % 8, id from unnest($1::int[]) as id
    on conflict (key) do update set id = excluded.id`;
  const write: Options['write'] = (client, records) => client.query(upsert, [records.map(({ id }) => id)]);
  const reports = copy(ordersOf(160), await open(stage.url, { write }));
  await expect.poll(() => reports.join()).toMatch(/only in smaller parts.*cannot affect row a second time/);
  await expect.poll(() => stage.sql('select count(*)::int from latest where id % 16 >= 8')).toEqual([80]);
  expect(await stage.sql('select last_value::int from checks')).toEqual([160]);
});

describe('onRejected', () => {
  it('gets the record for which a trigger raises check_violation', async () => {
    await stage.sql(`create function refuse() returns trigger language plpgsql
      as $$ begin raise check_violation; end $$;
      create trigger picky before insert on orders for each row when (new.id = 2) execute function refuse()`);
    await offer(await open(stage.url), ordersOf(5));
    expect(await stage.sql('table rejected')).toEqual([2, '23514']);
  });

  it('gets a fraction and a large number with the same codes from binaryArray as from a plain array', async () => {
    const cents = [1, 12.5, 2 ** 31, 4];
    for (const name of ['binary', 'plain']) {
      const write: Options['write'] = (client, records) => {
        const list = records.map(({ id }) => cents[id]);
        return client.query('select $1::int4[]', [name === 'binary' ? binaryArray('int4', list) : list]);
      };
      await offer(await open(stage.url, { name, write }), ordersOf(4));
      expect(await stage.sql('delete from rejected returning *')).toEqual([1, '22P02', 2, '22003']);
    }
  });

  it.each([
    ['has outgrown its column', "alter table orders alter n type int; select setval('orders_n_seq', 2147483647)"],
    [
      'is behind its table',
      'alter table orders add unique (n); insert into orders select n, -n from generate_series(1, 99) n',
    ],
  ])('gets good records if a sequence %s, as the manual warns', async (_, fault) => {
    await stage.sql(fault);
    await offer(await open(stage.url), ordersOf(3));
    expect(await stage.sql('select id from rejected')).toEqual([0, 1, 2]);
  });

  it('gets a record whose error a query builder wraps, after releasing the client', async () => {
    const write: Options['write'] = (client, records) =>
      OPTIONS.write(client, records)
        .catch((cause) => Promise.reject(new Error('the query has failed', { cause })))
        .finally(() => client.release());
    await offer(await open(stage.url, { write }), ordersOf(5, brokenAt(2)));
    expect(await stage.figures()).toEqual(exactly(4, 1));
  });

  it('does not get a record for which write throws its own error in order to wait', async () => {
    const write: Options['write'] = (client, records) =>
      OPTIONS.write(client, records).catch(() => Promise.reject(new Error('not yet')));
    const destination = await open(stage.url, { write });
    await expect(offer(destination, ordersOf(5, brokenAt(2)))).rejects.toThrow(/position 2 .*not yet/);
    expect(await stage.figures()).toEqual(exactly(2));
  });

  it('does not get a record for an error that write has handled with a savepoint', async () => {
    const write: Options['write'] = async (client) => {
      await client.query('savepoint own; select 1 / 0').catch(() => client.query('rollback to own'));
      throw new Error('the registry is down');
    };
    await expect(offer(await open(stage.url, { write }), ordersOf(2))).rejects.toThrow('the registry is down');
    expect(await stage.figures()).toEqual(exactly(0));
  });

  it('does not get a record that another process has stored since its failure', async () => {
    const other = await open(stage.url);
    const pool = poolOf(stage.url);
    const connect = pool.connect.bind(pool);
    const write: Options['write'] = (client) => {
      Object.assign(pool, { connect: () => offer(other, ordersOf(1)).then(() => connect()) });
      return client.query('select 1 / 0');
    };
    await offer(await openPostgresDestination(pool, { ...OPTIONS, write }), ordersOf(1));
    expect(await stage.figures()).toEqual(exactly(1));
  });
});

it.each<[string, (client: pg.PoolClient, fail: (error: Error) => void) => unknown]>([
  ['promise', (client, fail) => client.query('select').catch(fail)],
  ['callback', (client, fail) => client.query('select', [], fail)],
  ['stream', (client, fail) => client.query(new pg.Query('select')).on('error', fail)],
])('a query after the end of write fails through its %s', async (_, query) => {
  const write = vi.fn(OPTIONS.write);
  await offer(await open(stage.url, { write }), ordersOf(1));
  const client = write.mock.lastCall?.[0] as pg.PoolClient;
  await expect(new Promise((_resolve, reject) => query(client, reject))).rejects.toThrow('takes no more queries');
});

it('several connections write at the same time, keep the order, and stay within their number', async () => {
  const pool = poolOf(stage.url);
  const backends = new Set<number>();
  const write: Options['write'] = async (client, records) => {
    backends.add((await client.query('select pg_backend_pid() as pid')).rows[0].pid);
    await vi.waitUntil(() => backends.size >= 3, 20_000);
    await OPTIONS.write(client, records);
  };
  const reports = copy(ordersOf(20_000), await openPostgresDestination(pool, { ...OPTIONS, write, connections: 3 }));
  await expect.poll(stage.figures).toEqual(exactly(20_000));
  expect(pool.totalCount).toBe(3);
  expect(reports).toEqual([]);
});

it('a transaction with one statement takes three round trips', async () => {
  const sent: string[] = [];
  const pool = poolOf(stage.url).on('connect', (client) => {
    const send = client.query.bind(client);
    const query = (given: string | pg.QueryConfig, values?: unknown[]): unknown => {
      sent.push((typeof given === 'string' ? given : given.text).replace(/ .*/s, ''));
      return send(given, values);
    };
    Object.assign(client, { query });
  });
  copy(ordersOf(20_000), await openPostgresDestination(pool, OPTIONS));
  await expect.poll(stage.figures).toEqual(exactly(20_000));
  const writes = sent.join(' ').match(/\w+ \w+ with(?= \w)/g) ?? [];
  expect(writes.length).toBeGreaterThan(0);
  for (const write of writes) expect(write).toMatch(/^(CLOSE|COMMIT) BEGIN with$/);
});
