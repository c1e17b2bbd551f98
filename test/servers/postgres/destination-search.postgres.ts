/** The search for a record that fails without a SQLSTATE of invalid data, and its cost if each record fails. */
import { binaryArray, openPostgresDestination } from 'isthmus/adapters/postgres';
import type pg from 'pg';
import { beforeEach, expect, it, vi } from 'vitest';
import { copy, exactly, OPTIONS, type Options, offer, open, ordersOf, poolOf, Stage } from './destination-stage.js';

const stage = new Stage();

beforeEach(async () => {
  await stage.sql(`drop role if exists copier; create role copier; grant create on schema public to copier;
    grant all on orders, totals, rejected, orders_n_seq to copier`);
});

/** A superuser would bypass privileges and row policies. */
const poolOfCopier = (): pg.Pool => poolOf(stage.url, { options: '-c role=copier' });

/** Passes each body through an expression of SQL, and then writes the records. */
const through =
  (expression: string): Options['write'] =>
  async (client, records) => {
    const bodies = binaryArray(
      'text',
      records.map(({ body }) => body),
    );
    await client.query(`select ${expression} from unnest($1::text[]) as body`, [bodies]);
    await OPTIONS.write(client, records);
  };

const raising = (code: string): string => `create function refuse() returns trigger language plpgsql
    as $$ begin raise 'not this one' using errcode = '${code}'; end $$;
  create trigger picky before insert on orders for each row when (new.body = 'bad') execute function refuse()`;

const throwing: Options['write'] = async (client, records) => {
  for (const { body } of records) JSON.parse(`${body}`);
  await OPTIONS.write(client, records);
};

const POLICY = "alter table orders enable row level security; create policy own on orders using (body = 'good')";

it.each<[string, string, Options['write'], string, string, string]>([
  ['ltree', 'create extension ltree', through('body::ltree'), 'top.leaf', 'top..leaf', 'syntax error'],
  ['hstore', 'create extension hstore', through('body::hstore'), 'k=>v', 'k=', '(syntax error|end of string)'],
  ['tsquery', 'select', through('body::tsquery'), 'x & y', 'x &', 'no operand'],
  ['a row policy', POLICY, OPTIONS.write, 'good', 'bad', 'row-level security'],
  ['a trigger with an internal error', raising('XX000'), OPTIONS.write, 'good', 'bad', 'SQLSTATE XX000'],
  ['a trigger with the code of a missing privilege', raising('42501'), OPTIONS.write, 'good', 'bad', 'SQLSTATE 42501'],
  ['an exception of write', 'select', throwing, '{}', '{', 'SyntaxError'],
])(
  'a record that %s refuses is named after the records before it, also after a restart',
  async (_, setUp, write, good, bad, reason) => {
    await stage.sql(setUp);
    const orders = ordersOf(1_000, (id) => (id === 700 ? bad : good));
    for (const _start of [1, 2]) {
      const destination = await openPostgresDestination(poolOfCopier(), { ...OPTIONS, write });
      await expect(offer(destination, orders)).rejects.toThrow(new RegExp(`record at position 700 .*${reason}`));
      expect(await stage.figures()).toEqual(exactly(700));
    }
  },
);

it('a record that chooses a missing table is named, and the other shards go on', async () => {
  const orders = ordersOf(1_600, (id) => (id === 800 ? 'absent' : 'totals'));
  const reports = copy(orders, await open(stage.url, { write: through('body::regclass') }));
  await expect.poll(stage.figures).toEqual(exactly(1_500));
  await expect.poll(() => reports.join()).toMatch(/record at position 800 .*"absent" does not exist/);
  await stage.sql('create table absent ()');
  await expect.poll(stage.figures).toEqual(exactly(1_600));
});

it.each([
  ['table', 'alter table orders rename to away', 'alter table away rename to orders'],
  ['column', 'alter table orders rename body to away', 'alter table orders rename away to body'],
  ['privilege', 'revoke insert on orders from copier', 'grant insert on orders to copier'],
  ['privilege on a sequence', 'revoke all on orders_n_seq from copier', 'grant all on orders_n_seq to copier'],
])(
  'a missing %s costs two transactions for each retry, blames no record, and costs nothing after its fix',
  async (_, fault, fix) => {
    const pool = poolOfCopier();
    const write = vi.fn(OPTIONS.write);
    const destination = await openPostgresDestination(pool, { ...OPTIONS, write });
    await offer(destination, ordersOf(1));
    await stage.sql(fault);

    const sent: string[] = [];
    const watched = new Set<pg.PoolClient>();
    pool.on('acquire', (client) => {
      if (watched.has(client)) return;
      watched.add(client);
      const send = client.query.bind(client);
      const query = (given: string | pg.QueryConfig, values?: unknown[]): unknown => {
        sent.push((typeof given === 'string' ? given : given.text).replace(/ .*/s, ''));
        return send(given, values);
      };
      Object.assign(client, { query });
    });
    const orders = ordersOf(5_001);
    const target = { segmentId: 0, range: { start: 0, end: 0 }, partitions: 1 };
    const span = { source: 'shard', after: '0', upTo: '5000', isFirst: false, records: orders.slice(1) };
    const retry = () => destination.storeSpans(0, [{ ...target, ...span }], ['shard']);
    for (let i = 0; i < 5; i++) await expect(retry()).rejects.toThrow(/^(relation|column|permission denied) /);
    // Each retry also takes one new connection, because the session may be the cause. SELECT identifies its server.
    expect(sent.join(' ')).toBe(Array(5).fill('BEGIN with ROLLBACK BEGIN with ROLLBACK').join(' SELECT '));

    await stage.sql(fix);
    write.mockClear();
    await retry();
    expect(write.mock.calls.map(([, records]) => records.length)).toEqual([5_000]);
    expect(await stage.figures()).toEqual(exactly(5_001));
  },
);

it('a syntax error in write blames no record', async () => {
  const destination = await open(stage.url, { write: through('body body body') });
  await expect(offer(destination, ordersOf(100))).rejects.toThrow(/^syntax error/);
});
