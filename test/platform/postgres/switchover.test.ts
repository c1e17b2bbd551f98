/** Which connections of a pool are kept, with the real pool of `pg` and clients that need no server. */
import { EventEmitter } from 'node:events';
import { PassThrough } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import pg from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../src/platform/index.js';
import { type ClientPool, clientBeside, clientLike } from '../../../src/platform/postgres/clients.js';
import { Primary } from '../../../src/platform/postgres/primary.js';

type Wrap = (pool: pg.Pool) => ClientPool;

const counting: Wrap = (pool) => ({
  connect: () => pool.connect(),
  get totalCount() {
    return pool.totalCount;
  },
});
const POOLS: [string, Wrap][] = [
  ['a pool', (pool) => pool],
  ['a wrapper with only connect and totalCount', counting],
  ['a wrapper that does not count', (pool) => ({ connect: () => pool.connect(), totalCount: 0 })],
  [
    'a wrapper that wraps each client',
    (pool) => Object.assign(counting(pool), { connect: async () => new Proxy(await pool.connect(), {}) }),
  ],
];

function stage(wrap: Wrap, max = 10) {
  const address = { server: 'a', isStandby: false, opening: (): Promise<unknown> => Promise.resolve() };
  const opened: Client[] = [];
  class Client extends EventEmitter {
    readonly connection = { stream: { destroy: () => undefined } };
    readonly _queryable = true;
    readonly row = { server: address.server, standby: `${address.isStandby}` };
    isOpen = false;

    async connect(callback?: (error?: unknown) => void): Promise<void> {
      const opening = address.opening().then(() => {
        this.isOpen = true;
        opened.push(this);
      });
      await (callback === undefined ? opening : opening.then(() => callback(), callback));
    }

    async query(): Promise<unknown> {
      return { rows: [this.row] };
    }

    async end(callback?: () => void): Promise<void> {
      this.isOpen = false;
      callback?.();
    }
  }
  let nowMs = 0;
  const clock = vi.spyOn(systemClock, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const pool = new pg.Pool({ Client: Client as never, max, idleTimeoutMillis: 0 });
  pool.on('error', () => undefined);
  const primary = new Primary(wrap(pool));
  const onMoved = vi.fn();
  primary.watchers.add(onMoved);
  /** Borrows so many clients at once. Names each by its server and its place among all connections. */
  const borrowAt = async (second: number, length = 1): Promise<string[]> => {
    nowMs = 1_000 * second;
    const clients = await Promise.all(Array.from({ length }, () => primary.borrow(3_000)));
    for (const client of clients) client.release();
    const places = clients.map((client) =>
      opened.findIndex(({ connection }) => Object.is(connection, client.connection)),
    );
    return places.map((place) => `${opened[place]?.row.server}${place}`).sort();
  };
  const serversAt = async (second: number, length = 1): Promise<string> =>
    (await borrowAt(second, length)).map((name) => name[0]).join('');
  const openCount = (): number => opened.filter(({ isOpen }) => isOpen).length;
  return { address, pool, primary, opened, onMoved, borrowAt, serversAt, openCount };
}

describe.each(POOLS)('the connections of %s', (_, wrap) => {
  it('stay while the address leads to the same server, and one extra connection is opened every 30 s', async () => {
    const { borrowAt, opened, openCount, onMoved } = stage(wrap);
    const first = await borrowAt(0, 3);
    for (const second of [29, 30, 59, 60]) expect(await borrowAt(second, 3)).toEqual(first);
    expect([opened.length, openCount(), onMoved.mock.calls]).toEqual([5, 3, []]);
  });

  it.each<[string, object]>([
    ['refuses new connections', { opening: () => Promise.reject(new Error('wrong password')) }],
    ['does not answer', { opening: () => new Promise(() => undefined) }],
    ['leads to a standby', { server: 'b', isStandby: true }],
  ])('stay while the address %s', async (_, change) => {
    const { address, borrowAt } = stage(wrap);
    const first = await borrowAt(0, 2);
    Object.assign(address, change);
    expect(await borrowAt(30, 2)).toEqual(first);
  });

  it('move together after 30 s, and move back later', async () => {
    const { address, serversAt, onMoved } = stage(wrap);
    await serversAt(0, 3);
    address.server = 'b';
    expect(await serversAt(29, 3)).toBe('aaa');
    expect(await serversAt(30, 3)).toBe('bbb');
    expect(onMoved).toHaveBeenCalledOnce();
    address.server = 'a';
    expect(await serversAt(60, 3)).toBe('aaa');
  });

  it('move as soon as one has reached the new primary', async () => {
    const { address, serversAt } = stage(wrap);
    await serversAt(0, 2);
    address.server = 'b';
    await serversAt(1, 3);
    expect(await serversAt(1, 3)).toBe('bbb');
  });

  it('leave a standby once the address leads to a primary, although they only read', async () => {
    const { address, borrowAt, serversAt } = stage(wrap);
    address.isStandby = true;
    const first = await borrowAt(0, 3);
    expect(await borrowAt(30, 3)).toEqual(first);
    Object.assign(address, { server: 'b', isStandby: false });
    expect(await serversAt(60, 3)).toBe('bbb');
  });

  it('stay on a standby if each new connection reaches it, although the last probe has reached a primary', async () => {
    const { address, opened, borrowAt } = stage(wrap);
    await borrowAt(0);
    await borrowAt(30);
    Object.assign(address, { server: 'b', isStandby: true });
    opened[0]?.emit('error', new Error('terminated'));
    const first = await borrowAt(31);
    expect(await borrowAt(32)).toEqual(first);
  });

  it('stay if a pooler leads them to the restarted server', async () => {
    const { address, opened, borrowAt } = stage(wrap);
    await borrowAt(0, 2);
    address.server = 'b';
    for (const { row } of opened) row.server = 'b';
    expect(await borrowAt(30, 2)).toEqual(['b0', 'b1']);
  });

  it('return to the former primary before the next probe if each new connection reaches it', async () => {
    const { address, opened, serversAt } = stage(wrap);
    await serversAt(0);
    address.server = 'b';
    await serversAt(30);
    address.server = 'a';
    opened.at(-1)?.emit('error', new Error('terminated'));
    expect(await serversAt(31)).toBe('a');
  });
});

it.each(POOLS.slice(0, 2))('an older connection of the host in %s leads no call back', async (_, wrap) => {
  const { address, pool, serversAt } = stage(wrap);
  const older = await pool.connect();
  address.server = 'b';
  await serversAt(0);
  older.release();
  expect(await serversAt(1)).toBe('b');
});

it('a full pool follows a switchover', async () => {
  const { address, serversAt } = stage((pool) => pool, 1);
  await serversAt(0);
  address.server = 'b';
  expect(await serversAt(30)).toBe('b');
});

it('a full pool without a host in its options follows a switchover if its wrapper passes on options and Client', async () => {
  const passing: Wrap = (pool) => {
    const { Client, ...options } = pool.options;
    return Object.assign(counting(pool), { options, Client });
  };
  const { address, serversAt } = stage(passing, 1);
  await serversAt(0);
  address.server = 'b';
  expect(await serversAt(30)).toBe('b');
});

describe('a full pool whose wrapper and clients show no address', () => {
  const refusing = () => Promise.reject(new Error('wrong password'));

  it('gives up a connection to follow a switchover', async () => {
    const { address, borrowAt, openCount } = stage(counting, 1);
    await borrowAt(0);
    address.server = 'b';
    expect([await borrowAt(30), await borrowAt(31), openCount()]).toEqual([['b1'], ['b1'], 1]);
  });

  it.each([2, 3])('follows at the first probe, also if %i old connections are idle', async (max) => {
    const { address, serversAt } = stage(counting, max);
    await serversAt(0, max);
    address.server = 'b';
    expect(await serversAt(30)).toBe('b');
  });

  it.each([2, 3])('loses only one of %i connections while logins fail', async (max) => {
    const { address, serversAt, openCount } = stage(counting, max);
    await serversAt(0, max);
    address.opening = refusing;
    for (const second of [30, 60, 90, 120]) expect(await serversAt(second)).toBe('a');
    expect(openCount()).toBe(max - 1);
  });

  it('does not take an old connection for proof that a login works', async () => {
    const { address, primary, serversAt } = stage(counting, 2);
    await serversAt(0, 2);
    address.opening = refusing;
    expect(await primary.canReconnect(3_000)).toBe(false);
  });
});

it.each(POOLS.slice(0, 2))('if %s is empty, its next connection serves as the probe', async (_, wrap) => {
  const { address, opened, borrowAt, onMoved } = stage(wrap);
  await borrowAt(0);
  address.server = 'b';
  opened[0]?.emit('error', new Error('terminated'));
  expect([await borrowAt(35), await borrowAt(36), opened.length]).toEqual([['b1'], ['b1'], 2]);
  expect(onMoved).toHaveBeenCalledOnce();
});

it('after a late probe, no call waits for the next one, until a probe is in time again', async () => {
  const { address, primary, serversAt, onMoved } = stage((pool) => pool);
  await serversAt(0);
  const first = Promise.withResolvers<void>();
  address.opening = () => first.promise;
  await serversAt(30);
  first.resolve();
  await primary.canReconnect(3_000);

  // With stopped timers, a call that waits for this probe would never end.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const second = Promise.withResolvers<void>();
  Object.assign(address, { server: 'b', opening: () => second.promise });
  expect(await serversAt(60)).toBe('a');
  second.resolve();
  await primary.canReconnect(3_000);
  expect(onMoved).toHaveBeenCalledOnce();

  address.server = 'c';
  expect(await serversAt(90)).toBe('c');
});

it('no client is modelled on a connection that runs through a stream of the host', () => {
  const client = new pg.Client({ host: '127.0.0.1', stream: () => new PassThrough() });
  expect(clientLike(client as pg.PoolClient)).toBeUndefined();
});

it('probes do not make a busy pool in a wrapper grow', async () => {
  const { pool, borrowAt } = stage(counting);
  await Promise.all([pool.connect(), pool.connect()]);
  for (const second of [0, 30, 60, 90]) await borrowAt(second);
  expect(pool.totalCount).toBe(3);
});

it('a new connection counts as possible, also if it takes longer than a call waits for a probe', async () => {
  const { address, primary } = stage((pool) => pool);
  address.opening = () => wait(1_100);
  expect(await primary.canReconnect(3_000)).toBe(true);
});

it('the extra connection has the password of the pool, which is not enumerable', () => {
  const pool = new pg.Pool({ host: '127.0.0.1', password: 'Winter-2027' });
  expect(clientBeside(pg, pool).password).toBe('Winter-2027');
});

it('a slow probe does not undo a switchover that a later connection has shown', async () => {
  const { address, serversAt, onMoved } = stage((pool) => pool);
  await serversAt(0);
  const slow = Promise.withResolvers<void>();
  address.opening = () => slow.promise;
  await serversAt(30);
  Object.assign(address, { server: 'b', opening: () => Promise.resolve() });
  await serversAt(31, 2);
  slow.resolve();
  await wait(20);
  expect([await serversAt(32, 2), onMoved.mock.calls.length]).toEqual(['bb', 1]);
});
