/** A working connection stays until another server is the primary, and the host's set-up of a session is never undone. */
import { Socket } from 'node:net';
import { openPostgresDestination, openPostgresStorage, type PostgresPool } from 'isthmus/adapters/postgres';
import pg from 'pg';
import { afterAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { startRelay } from '../../../scripts/postgres/faults.js';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { systemClock } from '../../../src/platform/index.js';
import { changed, offer, poolOf } from './destination-stage.js';

const SETTINGS = { fsync: 'off', max_connections: '30' };
const [first, second] = await Promise.all([startPostgres(SETTINGS), startPostgres(SETTINGS)]);
afterAll(() => Promise.all([first.stop(), second.stop()]));

/** Returns all values of the last statement. */
async function sql(url: string, text: string): Promise<unknown[]> {
  const client = new pg.Client(url);
  await client.connect();
  const results = await client.query({ text, rowMode: 'array' }).finally(() => client.end());
  return [results].flat().at(-1)?.rows.flat() ?? [];
}

let skippedMs = 0;
let serial = 0;
beforeEach(() => {
  const { now } = systemClock;
  const clock = vi.spyOn(systemClock, 'now').mockImplementation(() => now() + skippedMs);
  return () => clock.mockRestore();
});

/** Makes one write in each of so many minutes. */
async function eachMinute(minutes: number, write: () => Promise<unknown>): Promise<void> {
  for (let minute = 0; minute < minutes; minute++) {
    skippedMs += 60_000;
    await write();
  }
}

/** Creates a role and a database of this name, with the table `orders`. */
async function createDatabase(server = first, name = `shop_${serial++}`) {
  await sql(server.url, `create role ${name} login password 'winter'`);
  await sql(server.url, `create database ${name} owner ${name}`);
  const url = changed(server.url, { username: name, password: 'winter', pathname: name });
  await sql(url, 'create table orders (id int, day date)');
  return { name, url, admin: changed(server.url, { pathname: name }) };
}

/** Starts PgBouncer with transaction pooling. The result gives its URL for a database. */
async function poolerOf(server: PostgresServer): Promise<(database: string) => string> {
  await sql(server.url, "create role pooled superuser login password 'winter'");
  const { url } = await server.startPooler({ name: 'pooled', password: 'winter' });
  return (pathname) => changed(url, { username: 'pooled', password: 'winter', pathname });
}
const [firstPooler, secondPooler] = await Promise.all([poolerOf(first), poolerOf(second)]);

function wrapped(pool: pg.Pool): PostgresPool<pg.PoolClient> {
  return {
    connect: () => pool.connect(),
    get totalCount() {
      return pool.totalCount;
    },
  };
}

type Write = () => Promise<unknown>;

/** Each call of the result stores one more order. */
async function destinationOn(pool: PostgresPool<pg.PoolClient>, timeoutMs?: number): Promise<Write> {
  const insert = `insert into orders select unnest($1::int[]), timestamptz '2027-01-01 23:30Z'`;
  const destination = await openPostgresDestination(pool, {
    name: 'orders',
    startsEmpty: [],
    timeoutMs,
    source: { positionOf: ({ id }: { id: number }) => id },
    write: (client, orders) => client.query(insert, [orders.map(({ id }) => id)]),
  });
  const orders: { id: number }[] = [];
  return () => {
    orders.push({ id: orders.length });
    return offer(destination, orders);
  };
}

/** Each call of the result stores one more key. */
async function storageOn(options: Parameters<typeof openPostgresStorage>[0]): Promise<Write> {
  const storage = await openPostgresStorage(options);
  onTestFinished(storage.close);
  return () => {
    const key = `key-${serial++}`;
    return storage.update([key], () => ({ puts: [{ key, value: '1' }], deletes: [], appends: [], trims: [] }));
  };
}

const quietPool = (url: string, config?: pg.PoolConfig): pg.Pool => poolOf(url, config).on('error', () => undefined);
const KEYS = 'select count(*)::int from isthmus.records';
const ORDERS = 'select count(*)::int from orders';

describe.each<[string, (url: string) => Promise<Write>, string]>([
  ['a storage with a URL', (url) => storageOn({ url }), KEYS],
  ['a storage with a pool', (url) => storageOn({ pool: quietPool(url) }), KEYS],
  ['a storage with a wrapped pool', (url) => storageOn({ pool: wrapped(quietPool(url)) }), KEYS],
  ['a destination', (url) => destinationOn(quietPool(url)), ORDERS],
  ['a destination with a wrapped pool', (url) => destinationOn(wrapped(quietPool(url))), ORDERS],
  ['a storage with a full, wrapped pool', (url) => storageOn({ pool: wrapped(quietPool(url, { max: 1 })) }), KEYS],
  ['a destination with a full, wrapped pool', (url) => destinationOn(wrapped(quietPool(url, { max: 1 }))), ORDERS],
])('%s', (_, start, count) => {
  it('keeps writing after its password has changed', async () => {
    const { name, url, admin } = await createDatabase();
    const write = await start(url);
    await sql(admin, `alter role ${name} password 'spring'`);
    await eachMinute(3, write);
    expect(await sql(admin, count)).toEqual([3]);
  });

  it('keeps writing while another application takes each free connection of the server', async () => {
    const [{ url, admin }, other] = [await createDatabase(), await createDatabase()];
    const write = await start(url);
    const taken: pg.Client[] = [];
    const takeAll = async (): Promise<void> => {
      for (;;) {
        const client = new pg.Client(other.url);
        await client.connect();
        taken.push(client);
      }
    };
    const crowd = () => expect(takeAll()).rejects.toMatchObject({ code: '53300' });
    // A connection that is given up would be gone for good.
    const closed = vi.spyOn(pg.Pool.prototype as unknown as { _remove(): void }, '_remove');
    try {
      await eachMinute(3, () => crowd().then(write));
      expect(closed).not.toHaveBeenCalled();
    } finally {
      closed.mockRestore();
      await Promise.all(taken.map((client) => client.end()));
    }
    expect(await sql(admin, count)).toEqual([3]);
  });

  it('follows a switchover although the former primary stays writable', async () => {
    const former = await createDatabase();
    const next = await createDatabase(second, former.name);
    await start(next.url);
    const relay = await startRelay(former.url);
    onTestFinished(relay.close);
    const write = await start(relay.url);
    relay.moveTo(next.url);
    await eachMinute(3, write);
    expect([await sql(former.admin, count), await sql(next.admin, count)]).toEqual([[0], [3]]);
  });

  it('follows a switchover from one PgBouncer to another', async () => {
    const former = await createDatabase();
    const next = await createDatabase(second, former.name);
    await start(next.url);
    const relay = await startRelay(firstPooler(former.name));
    onTestFinished(relay.close);
    const write = await start(relay.url);
    relay.moveTo(secondPooler(next.name));
    await eachMinute(3, write);
    expect([await sql(former.admin, count), await sql(next.admin, count)]).toEqual([[0], [3]]);
  });
});

describe('a full, wrapped pool of two connections with its own stream', () => {
  async function start(url: string): Promise<Write> {
    const pool = quietPool(url, { max: 2, idleTimeoutMillis: 0, stream: () => new Socket() });
    for (const client of await Promise.all([pool.connect(), pool.connect()])) client.release();
    return destinationOn(wrapped(pool));
  }

  it('keeps writing after its password has changed', async () => {
    const { name, url, admin } = await createDatabase();
    const write = await start(url);
    await sql(admin, `alter role ${name} password 'spring'`);
    await eachMinute(3, write);
    expect(await sql(admin, ORDERS)).toEqual([3]);
  });

  it('follows a switchover at the first probe', async () => {
    const former = await createDatabase();
    const next = await createDatabase(second, former.name);
    await start(next.url);
    const relay = await startRelay(former.url);
    onTestFinished(relay.close);
    const write = await start(relay.url);
    relay.moveTo(next.url);
    await eachMinute(3, write);
    expect([await sql(former.admin, ORDERS), await sql(next.admin, ORDERS)]).toEqual([[0], [3]]);
  });
});

it('sends that are so rare that the pool is empty log in once each', async () => {
  const { url } = await createDatabase();
  const { hostname: host, port, username: user } = new URL(url);
  const password = vi.fn(() => 'winter');
  const pool = new pg.Pool({ host, port: Number(port), user, password, idleTimeoutMillis: 1 });
  onTestFinished(() => pool.end());
  const write = await storageOn({ pool, listen: false });
  password.mockClear();
  await eachMinute(4, () =>
    expect
      .poll(() => pool.totalCount)
      .toBe(0)
      .then(write),
  );
  expect(password).toHaveBeenCalledTimes(4);
});

it('behind a full PgBouncer in session mode, no send waits for a probe after one has timed out', async () => {
  const { name, admin } = await createDatabase();
  const login = { name, password: 'winter' };
  const pooler = await first.startPooler(login, ['pool_mode = session', 'default_pool_size = 1']);
  const url = changed(pooler.url, { username: name, password: 'winter', pathname: name });
  const write = await storageOn({ url, maxConnections: 1, listen: false });
  // With stopped timers, a send that waits for a probe would never end.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const writing = eachMinute(1, write);
  await vi.advanceTimersByTimeAsync(1_000);
  await writing;
  for (let round = 0; round < 3; round++) {
    // The probe gives up.
    await vi.advanceTimersByTimeAsync(9_500);
    await eachMinute(1, write);
  }
  expect(await sql(admin, KEYS)).toEqual([4]);
});

it('a crash behind PgBouncer blames no record', async () => {
  const { name, admin } = await createDatabase(second);
  let seconds = 60;
  const destination = await openPostgresDestination(quietPool(secondPooler(name)), {
    name: 'orders',
    startsEmpty: [],
    source: { positionOf: ({ id }: { id: number }) => id },
    write: (client) => client.query('insert into orders select 0 from pg_sleep($1)', [seconds]),
  });
  const failure = offer(destination, [{ id: 0 }]).catch((error: unknown) => error);
  const sleepers = () => sql(admin, "select pid from pg_stat_activity where wait_event = 'PgSleep'");
  await expect.poll(sleepers).toHaveLength(1);
  seconds = 0;
  process.kill(Number((await sleepers())[0]), 'SIGKILL');
  expect(await failure).toMatchObject({ code: '08P01', message: expect.not.stringContaining('for the record') });
  await expect.poll(() => offer(destination, [{ id: 0 }]), { timeout: 60_000 }).toBeDefined();
  expect(await sql(admin, ORDERS)).toEqual([1]);
});

it('a destination keeps its connection to PgBouncer through a restart of the server', async () => {
  const { name, admin } = await createDatabase(second);
  const pool = quietPool(secondPooler(name));
  const closed = vi.fn();
  const write = await destinationOn(pool.on('remove', closed));
  await write();
  await second.crashAndRestart();
  await eachMinute(2, write);
  expect([await sql(admin, ORDERS), closed.mock.calls]).toEqual([[3], []]);
});

it('a destination whose password has changed continues after a missing table is back', async () => {
  const { name, url, admin } = await createDatabase();
  const write = await destinationOn(quietPool(url));
  await sql(admin, `alter role ${name} password 'spring'; alter table orders rename to away`);
  await expect(write()).rejects.toThrow('does not exist');
  await sql(admin, 'alter table away rename to orders');
  await write();
  expect(await sql(admin, ORDERS)).toEqual([2]);
});

it('a destination takes a new connection after a failure, so a corrected search path of its role applies', async () => {
  const { name, url, admin } = await createDatabase();
  const write = await destinationOn(quietPool(url));
  await sql(url, `create schema shop; alter table orders set schema shop`);
  await sql(admin, `alter role ${name} set search_path to public, shop`);
  await expect(write()).rejects.toThrow('does not exist');
  await write();
  expect(await sql(url, ORDERS)).toEqual([2]);
});

it('a storage whose password has changed continues after a transaction has thrown', async () => {
  const { name, url, admin } = await createDatabase();
  const storage = await openPostgresStorage({ url });
  onTestFinished(storage.close);
  await sql(admin, `alter role ${name} password 'spring'`);
  await expect(storage.update(['a'], () => expect.fail('refused'))).rejects.toThrow('refused');
  expect(await storage.get(['a'])).toEqual([undefined]);
  expect(await sql(admin, "select pid from pg_locks where locktype = 'advisory'")).toEqual([]);
});

it('a destination works for a role that may not ask which server answers', async () => {
  const { url, admin } = await createDatabase();
  await sql(admin, 'revoke execute on function pg_postmaster_start_time() from public');
  await eachMinute(2, await destinationOn(quietPool(url)));
  expect(await sql(admin, ORDERS)).toEqual([2]);
});

it('a storage refuses listen with a wrapper that hides the options of its pool', async () => {
  const pool = wrapped(quietPool(first.url));
  await expect(openPostgresStorage({ pool, listen: true })).rejects.toThrow('pool must then have the options');
});

describe.each<[string, (pool: pg.Pool) => PostgresPool<pg.PoolClient>]>([
  ['a pool', (pool) => pool],
  ['a wrapped pool', wrapped],
])('the session of %s', (_, wrap) => {
  it('keeps a time zone that was set once', async () => {
    const { url } = await createDatabase();
    const pool = quietPool(url);
    await pool.query(`set timezone = 'Asia/Tokyo'`);
    await eachMinute(3, await destinationOn(wrap(pool)));
    expect(await sql(url, 'select distinct day::text from orders')).toEqual(['2027-01-02']);
  });

  it.each([
    ['the event connect', 'alone'],
    ['the event connect', 'beside another copy'],
    ['onConnect', 'beside another copy'],
  ])('is set up by %s before each first transaction, %s', async (hook, neighbour) => {
    const { url } = await createDatabase();
    await sql(url, 'create schema shop; create table shop.orders (like orders)');
    if (neighbour !== 'alone') await destinationOn(quietPool(url));
    const failures: unknown[] = [];
    const setUp = async (client: pg.ClientBase): Promise<void> => {
      await client.query(`set timezone = 'Asia/Tokyo'`);
      await client.query('select pg_sleep(0.02)');
      await client.query('set search_path to shop');
      await client.query('select pg_sleep(0.02)');
    };
    // Each transaction gets a new connection.
    const pool = quietPool(url, { maxUses: 1, ...(hook === 'onConnect' && { onConnect: setUp }) });
    if (hook !== 'onConnect') pool.on('connect', (client) => setUp(client).catch((error) => failures.push(error)));
    await eachMinute(3, await destinationOn(wrap(pool)));
    expect(await sql(url, 'select day::text from shop.orders')).toEqual(Array(3).fill('2027-01-02'));
    expect([await sql(url, ORDERS), failures]).toEqual([[0], []]);
  });
});

it('a storage runs no statement between those of a set-up in the event connect', async () => {
  const { url } = await createDatabase();
  const setUp = async (client: pg.ClientBase): Promise<void> => {
    await client.query('begin');
    await client.query('set transaction isolation level serializable');
    await client.query('select pg_sleep(0.02)');
    await client.query('rollback');
  };
  const setUps: Promise<void>[] = [];
  const pool = quietPool(url, { maxUses: 1 }).on('connect', (client) => setUps.push(setUp(client)));
  await eachMinute(2, await storageOn({ pool }));
  await Promise.all(setUps);
  expect(await sql(url, KEYS)).toEqual([2]);
});

it('a set-up that outlasts timeoutMs fails the call with its name, and loses its connection', async () => {
  const { url } = await createDatabase();
  const pool = quietPool(url).on('connect', (client) => client.query('select pg_sleep(5)').catch(() => undefined));
  await expect(destinationOn(pool, 1_000)).rejects.toThrow('`connect` event have not finished within 1000 ms');
  expect(pool.totalCount).toBe(0);
});
