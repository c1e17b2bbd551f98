/** The PostgreSQL destination with long locks, vanished hosts, hung calls, crashes and restores. */
import { setTimeout as wait } from 'node:timers/promises';
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { countBackends, holdLock, startRelay } from '../../../../scripts/postgres/faults.js';
import {
  changed,
  copy,
  exactly,
  OPTIONS,
  type Options,
  type Order,
  offer,
  open,
  ordersOf,
  poolOf,
  Stage,
  vanish,
} from '../destination-stage.js';

const stage = new Stage();
const PATIENT = { timeout: 180_000, interval: 250 };
const SHORT = { timeoutMs: 900 };

describe.each(['directly', 'through PgBouncer'])('a destination that connects %s', (route) => {
  let url: string;
  beforeAll(async () => {
    url = route === 'directly' ? stage.url : changed((await stage.server.startPooler()).url, { pathname: 'a' });
  });

  it('waits for a long lock on one connection for each process', async () => {
    const release = await holdLock(stage.url, 'orders');
    const before = await countBackends(stage.url);
    const destinations = [await open(url, SHORT), await open(url, SHORT), await open(url, SHORT)];
    const reports = destinations.map((destination) => copy(ordersOf(50_000), destination));
    const counts = [];
    while (reports.some(({ length }) => length < 20)) counts.push(await wait(100).then(() => countBackends(stage.url)));
    await release();
    expect(Math.max(...counts.map(({ waiting }) => waiting))).toBe(3);
    expect(Math.max(...counts.map(({ all }) => all))).toBeLessThanOrEqual(before.all + 3);
    expect(reports.join()).toContain('lock timeout');
    await expect.poll(stage.figures, PATIENT).toEqual(exactly(50_000));
  });

  it('takes over from a vanished host with the default timeout, and rejects no record', async () => {
    await stage.sql(
      'grant all on schema public to public; grant all on orders, orders_n_seq, totals, rejected to public',
    );
    // The takeover needs no superuser. Only the direct run shows that, because this PgBouncer knows one role.
    if (route === 'directly') await stage.sql("create role ordinary login password 'hush'");
    const own = route === 'directly' ? changed(url, { username: 'ordinary', password: 'hush' }) : url;
    await vanish(own);
    const stuck = "select state from pg_stat_activity where wait_event = 'ClientRead' and backend_xid is not null";
    await expect.poll(() => stage.sql(stuck)).toEqual(['active']);
    copy(ordersOf(20_000), await open(own));
    await expect.poll(stage.figures, PATIENT).toEqual(exactly(20_000));
  });

  it.each<[string, Options['write']]>([
    ['in its own code', () => new Promise(() => undefined)],
    ['in a statement', (client) => client.query('select pg_sleep(3600)')],
  ])('rolls back and retries a write that hangs %s', async (_, hang) => {
    let calls = 0;
    const write: Options['write'] = async (client, records) => {
      await OPTIONS.write(client, records);
      if (calls++ === 0) await hang(client, records);
    };
    const reports = copy(ordersOf(100), await open(url, { ...SHORT, write }));
    await expect.poll(stage.figures).toEqual(exactly(100));
    expect(reports.join()).toMatch(/write has not responded within timeoutMs|statement timeout/);
  });
});

it.each<[string, Partial<Options>]>([
  ['another name', { name: 'another' }],
  ['another table of windows', { schema: 'other' }],
])('a blocked destination leaves the abandoned backend of %s alone', async (_, options) => {
  await stage.sql('create schema if not exists other');
  await vanish(stage.url, { ...SHORT, ...options });
  const destination = await open(stage.url, SHORT);
  for (let i = 0; i < 8; i++) await expect(offer(destination, ordersOf(1))).rejects.toThrow('lock timeout');
});

it('a blocked destination leaves a slow process with a longer timeout alone', async () => {
  const hasty = await open(stage.url, SHORT);
  const write: Options['write'] = async (client, records) => {
    for (let i = 0; i < 8; i++) await expect(offer(hasty, records)).rejects.toThrow('lock timeout');
    await OPTIONS.write(client, records);
  };
  await offer(await open(stage.url, { write }), ordersOf(5));
  expect(await stage.figures()).toEqual(exactly(5));
});

it('commits that wait for a missing standby do not pile up, and are not confirmed', async () => {
  const setStandby = async (name: string): Promise<void> => {
    await stage.sql(`alter system set synchronous_standby_names = '${name}'`);
    await stage.sql('select pg_reload_conf(), pg_sleep(1)');
  };
  const destination = await open(stage.url, { ...SHORT, write: async () => undefined });
  onTestFinished(() => setStandby(''));
  await setStandby('missing');
  for (const shard of 'abcda') await expect(offer(destination, ordersOf(1), shard)).rejects.toThrow('timeout');
  expect(await stage.sql("select count(*)::int from pg_stat_activity where wait_event = 'SyncRep'")).toEqual([1]);
});

it.each([false, true])(
  'a silent connection is closed, and its queued calls fail with it (pipeline: %s)',
  async (pipeline) => {
    const relay = await startRelay(stage.url);
    const pool = poolOf(relay.url, { pipeline });
    onTestFinished(relay.close);
    let removed = 0;
    pool.on('remove', () => removed++);
    const destination = await openPostgresDestination(pool, { ...OPTIONS, ...SHORT });
    void relay.vanishAfter(1);
    await Promise.all(
      [1, 2, 3].map((count) =>
        expect(offer(destination, ordersOf(count))).rejects.toThrow('PostgreSQL has not responded'),
      ),
    );
    await expect.poll(() => removed).toBe(1);
  },
);

it('thousands of rejected records in one offer are set aside', async () => {
  const orders = ordersOf(6_000, (id) => (id % 3 === 0 ? 'good' : '\0'));
  await offer(await open(stage.url, { timeoutMs: 2_000 }), orders);
  expect(await stage.figures()).toEqual(exactly(2_000, 4_000));
});

it('a list is divided if its statement has more parameters than the protocol allows', async () => {
  const write: Options['write'] = (client, records) =>
    client.query(
      `insert into orders (id) values ${records.map((_, i) => `($${i + 1})`)}`,
      records.map(({ id }) => id),
    );
  await offer(await open(stage.url, { write }), ordersOf(70_000));
  expect(await stage.figures()).toMatchObject({ rows: 70_000, outOfOrder: 0, rejected: 0 });
});

it('two processes stay exact through ended connections, a crash, and pg_restore of one of three databases', async () => {
  const all = ordersOf(60_000);
  const orders: Order[] = [];
  const reports = [copy(orders, await open(stage.urls)), copy(orders, await open(stage.urls))];
  const produce = async (): Promise<void> => {
    for (let i = 0; i < 100; i++) {
      orders.push(...all.slice(orders.length, orders.length + 150));
      await wait(30);
    }
  };
  const endConnections = async (): Promise<void> => {
    for (let i = 0; i < 10; i++)
      await stage.sql(
        "select pg_terminate_backend(pid), pg_sleep(0.05) from pg_stat_activity where application_name = 'copier'",
      );
  };
  await Promise.all([produce(), endConnections()]);
  const [restore] = await Promise.all([stage.server.dump('b'), produce()]);
  await Promise.all([produce(), stage.server.crashAndRestart()]);
  await expect.poll(stage.figures, PATIENT).toEqual(exactly(45_000));
  await Promise.all([produce(), restore()]);
  await expect.poll(stage.figures, PATIENT).toEqual(exactly(60_000));
  expect(reports.flat().map(({ code }) => code)).toContain('restored');
  for (const database of [0, 1, 2]) {
    const own = all.filter((order) => OPTIONS.source.hashOf(order) % 3 === database).map(({ id }) => id);
    expect(await stage.sql('select id::int from orders order by id', database)).toEqual(own);
  }
});

it('an idle destination refills a database that is restored to the time before its first record', async () => {
  const destination = await open(stage.urls);
  const restore = await stage.server.dump('c');
  copy(ordersOf(1_000), destination);
  await expect.poll(stage.figures).toEqual(exactly(1_000));
  await restore();
  await expect.poll(stage.figures).toEqual(exactly(1_000));
});
