/** The destination through lost progress, switchovers, migrations and an upgrade. */
import { join } from 'node:path';
import { inspect } from 'node:util';
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { startRelay } from '../../../scripts/postgres/faults.js';
import { installRelease, LAST_RELEASE, type Release } from '../../../scripts/releases.js';
import { systemClock } from '../../../src/platform/index.js';
import {
  changed,
  copy,
  exactly,
  OPTIONS,
  type Options,
  offer,
  open,
  ordersOf,
  poolOf,
  Stage,
  vanish,
} from './destination-stage.js';

const stage = new Stage();
const GUARDED = { startsEmpty: ['rejected', 'orders'] };
const LOST = { code: 'invalidState', message: expect.stringMatching(/"orders" .* has rows, but .* has no progress/) };

const LOSSES: [string, string, Partial<Options>][] = [
  ['a dropped table of windows', 'drop table isthmus_windows', {}],
  ['a copy without the rows of the windows', 'truncate isthmus_windows', {}],
  ['another schema', 'drop schema if exists other cascade; create schema other', { schema: 'other' }],
  ['another name', 'select', { name: 'other' }],
];

async function releasedOpen(release: Release = LAST_RELEASE): Promise<typeof openPostgresDestination> {
  const file = join(await installRelease(release), 'node_modules/isthmus/dist/adapters/postgres/index.js');
  return (await import(file)).openPostgresDestination;
}

describe('a program without startsEmpty', () => {
  const WITHOUT = { startsEmpty: undefined as never };
  const MISSING = { code: 'invalidState', message: expect.stringContaining('startsEmpty is missing') };

  it.each(LOSSES)('continues a copy of 0.12.0, and is refused after %s', async (_, fault, options) => {
    const openOld = await releasedOpen('159466fc');
    await offer(await openOld(poolOf(stage.url), { ...OPTIONS, ...WITHOUT }), ordersOf(500));
    await offer(await open(stage.url, WITHOUT), ordersOf(1_000));
    await stage.sql(fault);
    for (const _attempt of [1, 2])
      await expect(open(stage.url, { ...WITHOUT, ...options })).rejects.toMatchObject(MISSING);
    expect(await stage.figures()).toEqual(exactly(1_000));
  });

  it('is refused at its first start, and works after it has added the option', async () => {
    await expect(open(stage.url, WITHOUT)).rejects.toMatchObject(MISSING);
    await offer(await open(stage.url, GUARDED), ordersOf(5));
    expect(await stage.figures()).toEqual(exactly(5));
  });

  it('writes nothing after its progress is lost while it runs', async () => {
    await open(stage.url);
    const destination = await open(stage.url, WITHOUT);
    await stage.sql('truncate isthmus_windows');
    await expect(offer(destination, ordersOf(5))).rejects.toMatchObject(MISSING);
    expect(await stage.figures()).toEqual(exactly(0));
  });
});

describe('startsEmpty', () => {
  it.each(LOSSES)('refuses each opening after %s, until the tables are empty', async (_, fault, options) => {
    await offer(await open(stage.url, GUARDED), ordersOf(5));
    await open(stage.url, GUARDED);
    await stage.sql(fault);
    for (const _attempt of [1, 2])
      await expect(open(stage.url, { ...GUARDED, ...options })).rejects.toMatchObject(LOST);
    await stage.sql('truncate orders; update totals set total = 0');
    await offer(await open(stage.url, { ...GUARDED, ...options }), ordersOf(5));
    expect(await stage.figures()).toEqual(exactly(5));
  });

  it('stops a running copy whose progress is lost, and lets it refill emptied tables', async () => {
    const destination = await open(stage.url, { ...GUARDED, connections: 2 });
    const reports = copy(ordersOf(100), destination);
    await expect.poll(stage.figures).toEqual(exactly(100));
    await stage.sql('alter table isthmus_windows rename to gone');
    await expect(offer(destination, ordersOf(1))).rejects.toThrow('a new start could duplicate rows');
    await stage.sql('create table isthmus_windows (like gone including all)');
    // The Kafka adapter stores windows without records, which must not pass for progress either.
    for (const count of [0, 1]) await expect(offer(destination, ordersOf(count))).rejects.toMatchObject(LOST);
    await expect.poll(() => reports.join()).toContain('has no progress');
    expect(await stage.sql('table isthmus_windows')).toEqual([]);
    expect(await stage.figures()).toEqual(exactly(100));
    await stage.sql('truncate orders; update totals set total = 0');
    await expect.poll(stage.figures).toEqual(exactly(100));
  });

  it('checks each database, and accepts rows after one opening with an empty list', async () => {
    await stage.sql('insert into orders (id) values (1)', 2);
    await expect(open(stage.urls, GUARDED)).rejects.toThrow('pool 2 has rows');
    expect(await stage.sql("select to_regclass('isthmus_windows')")).toEqual([null]);
    await open(stage.urls);
    await open(stage.urls, GUARDED);
  });

  it('takes names as in SQL, and refuses an unknown name even if there is progress', async () => {
    await stage.sql(`create table "Anna's ""Order""" as select 1`);
    await expect(open(stage.url, { startsEmpty: [`public."Anna's ""Order"""`] })).rejects.toThrow('has rows');
    await open(stage.url);
    for (const table of ['odrers', 'orders, totals'])
      await expect(open(stage.url, { startsEmpty: [table] })).rejects.toThrow(`cannot read the table "${table}"`);
  });
});

describe('a pool with default options', () => {
  const successor = new Stage();

  it('follows the address after its server has become read-only', async () => {
    const setReadOnly = async (value: string): Promise<void> => {
      await stage.sql(`alter system set default_transaction_read_only = ${value}`);
      await stage.sql('select pg_reload_conf()');
      await expect.poll(() => stage.sql('show default_transaction_read_only')).toEqual([value]);
    };
    const { orders, reports, moveAddress } = await startCopy();
    onTestFinished(() => setReadOnly('off'));
    await setReadOnly('on');
    orders.push(...ordersOf(200).slice(100));
    await expect.poll(() => reports.join()).toContain('read-only transaction');
    moveAddress();
    await expect.poll(successor.figures).toEqual(exactly(200));
  });

  it('leaves an old primary that stays writable after 30 s, although the pool has many connections', async () => {
    const { pool, destination, moveAddress } = await startCopy();
    await Promise.all(Array.from({ length: 8 }, () => pool.query('select')));
    moveAddress();
    const { now } = systemClock;
    const clock = vi.spyOn(systemClock, 'now').mockImplementation(() => now() + 30_000);
    onTestFinished(() => clock.mockRestore());
    await offer(destination, [], 'next');
    expect(await successor.sql("select 1 from isthmus_windows where source = 'next'")).toEqual([1]);
    await expect.poll(successor.figures).toEqual(exactly(100));
  });

  /** Copies 100 orders, none of which has reached the successor. */
  async function startCopy() {
    for (const one of [stage, successor])
      await one.sql("drop role if exists shared; create role shared superuser login password 'hush'");
    await open(stage.url);
    await open(successor.url);
    const relay = await startRelay(changed(stage.url, { username: 'shared', password: 'hush' }));
    onTestFinished(relay.close);
    const pool = poolOf(relay.url);
    const destination = await openPostgresDestination(pool, { ...OPTIONS, ...GUARDED });
    const orders = ordersOf(100);
    const reports = copy(orders, destination);
    await expect.poll(stage.figures).toEqual(exactly(100));
    return { pool, destination, orders, reports, moveAddress: () => relay.moveTo(successor.url) };
  }
});

it('a prepared statement that a migration has outdated fails only once', async () => {
  const write: Options['write'] = (client) => client.query({ name: 'all', text: 'select * from orders' });
  const destination = await open(stage.url, { write });
  await offer(destination, ordersOf(1));
  await stage.sql('alter table orders add added text');
  await expect(offer(destination, ordersOf(2))).rejects.toThrow('cached plan');
  expect(await offer(destination, ordersOf(2))).toEqual([{ has: '1' }]);
});

it('a successor takes over from a vanished host although its login sets another role', async () => {
  await stage.sql(`create role owners; create role member login password 'hush' in role owners;
    alter role member set role owners;
    grant all on schema public to owners; grant all on orders, orders_n_seq, totals, rejected to owners`);
  const url = changed(stage.url, { username: 'member', password: 'hush' });
  await vanish(url, { timeoutMs: 1_000 });
  copy(ordersOf(100), await open(url, { timeoutMs: 1_000 }));
  await expect.poll(stage.figures).toEqual(exactly(100));
});

it('the destination of the last release continues after a part, and runs beside the new destination', async () => {
  const openOld = await releasedOpen();
  const old = await openOld(poolOf(stage.url), OPTIONS);
  const orders = ordersOf(12_000, (id) => (id % 1_001 === 80 ? '\0' : '{}'));
  const first = orders.slice(0, 160).filter(({ id }) => id % 8 === 0);
  await offer(old, first.slice(0, 5), 'shard-0');
  const blocking = await open(stage.url, { ...GUARDED, onRejected: undefined });
  await expect(offer(blocking, first, 'shard-0')).rejects.toThrow('position 80');
  expect(await stage.figures()).toEqual(exactly(10));
  await offer(old, first, 'shard-0');
  expect(await stage.figures()).toEqual(exactly(19, 1));
  for (const destination of [old, await open(stage.url, { ...GUARDED, connections: 3 })]) copy(orders, destination);
  await expect.poll(stage.figures).toEqual(exactly(11_988, 12));
});

it('no object and no error of the destination shows the password', async () => {
  const { password } = new URL(stage.url);
  const errors: unknown[] = [];
  const keep = (error: unknown): number => errors.push(error);
  const shown = (value: unknown): string => inspect(value, { depth: null, showHidden: true }) + JSON.stringify(value);
  const relay = await startRelay(stage.url);
  const statements = ['select 1 / 0', 'table missing', 'commit', 'select pg_terminate_backend(pg_backend_pid())'];
  const write: Options['write'] = async (client) => {
    expect.soft(inspect(client, { depth: null })).not.toContain(password);
    if (statements.length === 0) relay.close();
    await client.query(statements.shift() ?? 'select');
  };
  const destination = await open(relay.url, { write, onRejected: undefined });
  for (let i = 0; i < 6; i++) await offer(destination, ordersOf(1)).catch(keep);
  await open(changed(stage.url, { pathname: 'missing' })).catch(keep);
  await open(stage.url.replace(/:\d+\//, ':port/')).catch(keep);
  for (const option of ['write', 'schema', 'startsEmpty', 'connections', 'timeoutMs'])
    for (const value of [stage.url, [{ password }]]) await open(stage.url, { [option]: value }).catch(keep);
  expect(errors).toHaveLength(18);
  expect([destination, ...errors].map(shown).join()).not.toContain(password);
});
