/** The recipes for a mirror and for a table that refers to it, together on one database. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { end } from '../../../../scripts/kafka/cluster.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { MISSING_CUSTOMERS, REFILL_MIRROR, REFILL_ORDERS } from '../../postgres/manual-sql.js';
import { reportsOf } from '../copy-stage.js';
import { exactly, ordersOf, range, type Sent, ShopStage } from '../shop-stage.js';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers?.stop());

/** The note makes the old partitions long, so that the added partitions finish first. */
const customersOf = (ids: readonly number[], version: number): Sent[] =>
  ids.map((id) => [`c${id}`, JSON.stringify({ version, note: 'x'.repeat(200) })]);
const tombstonesOf = (ids: readonly number[]): Sent[] => ids.map((id) => [`c${id}`]);

/** For each version, the number of its customers, and their lowest and highest id. */
const VERSIONS = `select (body->>'version')::int as version, count(*)::int,
  min(substr(id, 2)::int) as first, max(substr(id, 2)::int) as last from live_customers group by 1 order by 1`;

it('a mirror is exact after deletes and added partitions: live, after each refill, and in a new database', async () => {
  const stage = await ShopStage.open(servers, 'grown');
  const [customers, orders] = [await stage.create('customers', 3), await stage.create('orders', 6)];
  await stage.produce(customers, customersOf(range(0, 100_000), 1));
  await stage.produce(
    orders,
    ordersOf(0, 20_000, (id) => 80_000 + id),
  );
  expect(await stage.pass(customers, orders)).toEqual([]);
  await servers.kafka.call('grow', customers.topic, { partitions: 6 });
  await stage.produce(customers, [...tombstonesOf(range(90_000, 91_000)), ...customersOf(range(91_000, 100_000), 2)]);

  async function expectExactPass(on: ShopStage): Promise<void> {
    expect(await on.pass(customers, orders)).toEqual([]);
    expect(await on.query(VERSIONS)).toEqual([
      { version: 1, count: 90_000, first: 0, last: 89_999 },
      { version: 2, count: 9_000, first: 91_000, last: 99_999 },
    ]);
    expect(await on.orders()).toEqual(exactly(20_000));
  }
  await expectExactPass(stage);
  expect(await stage.number('select count(*) from customers where kafka_partition >= 3')).toBeGreaterThan(4_000);
  await stage.query(REFILL_MIRROR);
  expect(await stage.query(VERSIONS)).toEqual([]);
  await expectExactPass(stage);
  await stage.query(REFILL_ORDERS);
  await expectExactPass(stage);
  await expectExactPass(await ShopStage.open(servers, 'grown_anew'));
});

it('on backlogs of both topics, no placeholder brings a deleted customer back', async () => {
  const stage = await ShopStage.open(servers, 'placeholders');
  const [customers, orders] = [await stage.create('customers', 6), await stage.create('orders', 6)];
  const deleted = range(0, 60_000).filter((id) => id % 10 === 0);
  await stage.produce(customers, [...customersOf(range(0, 60_000), 1), ...tombstonesOf(deleted)]);
  await stage.produce(
    orders,
    ordersOf(0, 200_000, (id) => Math.floor(id * 0.3)),
  );
  expect(await stage.pass(customers, orders)).toEqual([]);
  expect(await stage.query(VERSIONS)).toEqual([{ version: 1, count: 54_000, first: 1, last: 59_999 }]);
  expect(await stage.query("select from live_customers where id like '%0'")).toEqual([]);
  expect(await stage.query(MISSING_CUSTOMERS)).toEqual([]);
  expect(await stage.orders()).toEqual(exactly(200_000));
});

it.each(['customers', 'orders'])(
  'a deleted customer with orders blocks nothing and is not set aside, if the %s are copied first',
  async (first) => {
    const stage = await ShopStage.open(servers, `deleted_${first}`);
    const [customers, orders] = [await stage.create('customers', 6), await stage.create('orders', 6)];
    await stage.produce(customers, [...customersOf(range(0, 1_000), 1), ...tombstonesOf([0])]);
    await stage.produce(
      orders,
      ordersOf(0, 10_000, (id) => id % 1_000),
    );
    for (const copy of first === 'customers' ? [customers, orders] : [orders, customers])
      expect(await stage.pass(copy)).toEqual([]);
    expect(await stage.query(VERSIONS)).toEqual([{ version: 1, count: 999, first: 1, last: 999 }]);
    expect(await stage.query('table rejected_customers')).toEqual([]);
    expect(await stage.orders()).toEqual(exactly(10_000));
  },
);

/** A running total in the transaction of the orders. */
const TOTAL = `create table total as select 0::int8 as sum;
  create function add_to_total() returns trigger language plpgsql
    as 'begin update total set sum = sum + (select count(*) from added); return null; end';
  create trigger counts after insert on orders referencing new table as added execute function add_to_total()`;
/** It keeps its locks for longer than the lock timeout of the destination. */
const MIGRATION =
  'alter table customers add seen timestamptz default now(); alter table orders add note text; select pg_sleep(15)';
/** The recipe logs the broken orders of the load. */
const BROKEN_ORDER = /^setAside: .* rejected_orders: invalid input syntax for type json/;

it('rolling deploys with a kill and added partitions report nothing, a long migration reports its lock, and all is exact', async () => {
  const stage = await ShopStage.open(servers, 'deploy');
  await stage.query(TOTAL);
  const customers = { ...(await stage.create('customers', 6)), group: 'shop' };
  const orders = { ...(await stage.create('orders', 6)), group: 'shop' };
  const all = range(0, 3).map(() => stage.run(customers, orders));
  const members = [...all];
  for (const member of members) await stage.hasStarted(member);

  // Each round has 20 new customers, of which one is deleted. Their 100 orders and a broken order come first.
  let rounds = 0;
  let isLoading = true;
  async function load(): Promise<void> {
    for (; isLoading; rounds++) {
      const ids = range(20 * rounds, 20 * rounds + 20);
      const good = ordersOf(100 * rounds, 100 * rounds + 100, (id) => Math.floor(id / 5));
      await stage.produce(orders, [...good, ['c0', '{']]);
      await stage.produce(customers, [...customersOf(ids, 1), ...tombstonesOf(ids.slice(0, 1))]);
      await sleep(200);
    }
  }
  async function replaceOldest(signal: NodeJS.Signals): Promise<void> {
    const added = stage.run(customers, orders);
    all.push(added);
    members.push(added);
    await stage.hasStarted(added);
    for (const { child } of members.splice(0, 1)) await end(child, signal);
  }

  const otherReports = () => all.flatMap(reportsOf).filter((report) => !BROKEN_ORDER.test(report));

  const loading = load();
  try {
    for (const signal of ['SIGTERM', 'SIGKILL', 'SIGTERM'] as const) await replaceOldest(signal);
    for (const { topic } of [customers, orders]) await servers.kafka.call('grow', topic, { partitions: 9 });
    for (const _ of range(0, 3)) await replaceOldest('SIGTERM');
    expect(otherReports()).toEqual([]);
    await stage.query(MIGRATION);
  } finally {
    isLoading = false;
    await loading;
  }
  await expect.poll(() => stage.orders(), { timeout: 120_000 }).toEqual(exactly(100 * rounds, rounds));
  await expect
    .poll(() => stage.query(VERSIONS), { timeout: 120_000 })
    .toEqual([{ version: 1, count: 19 * rounds, first: 1, last: 20 * rounds - 1 }]);
  for (const { child } of members) await end(child, 'SIGTERM');

  expect(await stage.orders()).toEqual(exactly(100 * rounds, rounds));
  expect(await stage.number('table total')).toBe(100 * rounds);
  expect(await stage.query(MISSING_CUSTOMERS)).toEqual([]);
  expect(all.flatMap(reportsOf)).toContainEqual(expect.stringMatching(BROKEN_ORDER));
  const reports = otherReports();
  expect(reports).not.toEqual([]);
  expect(reports.filter((report) => !/^callFailed: .*lock timeout/.test(report))).toEqual([]);
});
