/** Which clients the destination takes from a pool, and how it lends them to `write`. */
import { EventEmitter } from 'node:events';
import type pg from 'pg';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { withGuardedClient } from '../../../src/adapters/postgres/destination/guarded-client.js';
import { youngClientOf } from '../../../src/adapters/postgres/destination/young-client.js';
import { systemClock } from '../../../src/platform/index.js';
import { serverError } from './offers.js';

interface Client {
  readonly id: number;
  release(closes?: boolean): void;
}

/** Numbers its connections. Like the pool of `pg`, it gives out the client that was released last. */
class Pool extends EventEmitter {
  totalCount = 0;
  #opened = 0;
  readonly #idle: Client[] = [];

  readonly connect = async (): Promise<Client> => this.#idle.pop() ?? this.#open();

  #open(): Client {
    const client: Client = {
      id: this.#opened++,
      release: (closes) => (closes ? this.totalCount-- : this.#idle.push(client)),
    };
    this.totalCount++;
    this.emit('connect', client);
    return client;
  }
}

describe('the connections of a pool', () => {
  let nowMs = 0;
  beforeEach(() => {
    const clock = vi.spyOn(systemClock, 'now').mockImplementation(() => nowMs);
    return () => clock.mockRestore();
  });

  /** Borrows so many clients at once, and returns their ids. */
  async function idsAt(second: number, pool: object, count = 1): Promise<number[]> {
    nowMs = 1_000 * second;
    const borrowing = Array.from({ length: count }, () => youngClientOf(pool as pg.Pool, 30_000));
    const clients = (await Promise.all(borrowing)) as unknown as Client[];
    for (const client of clients) client.release();
    return clients.map(({ id }) => id).sort();
  }

  it('are replaced together each minute, whatever their ages', async () => {
    const pool = new Pool();
    expect(await idsAt(0, pool)).toEqual([0]);
    expect(await idsAt(59, pool, 3)).toEqual([0, 1, 2]);
    expect(await idsAt(60, pool, 3)).toEqual([3, 4, 5]);
    expect(await idsAt(119, pool, 3)).toEqual([3, 4, 5]);
    expect(await idsAt(120, pool)).toEqual([6]);
  });

  it('are also replaced if the application has opened them before', async () => {
    const pool = new Pool();
    for (const client of await Promise.all([1, 2, 3].map(pool.connect))) client.release();
    await idsAt(0, pool);
    expect(await idsAt(60, pool)).toEqual([3]);
  });

  it.each<[string, (pool: Pool) => object]>([
    ['has no events', ({ connect }) => ({ connect, totalCount: 1 })],
    ['does not count', (pool) => ({ connect: pool.connect, totalCount: 0, on: pool.on.bind(pool) })],
    [
      'wraps each client',
      (pool) => ({ connect: async () => ({ ...(await pool.connect()) }), totalCount: 1, on: pool.on.bind(pool) }),
    ],
  ])('are replaced once a minute behind a wrapper that %s', async (_, wrap) => {
    const pool = wrap(new Pool());
    const first = await idsAt(0, pool);
    const second = await idsAt(60, pool);
    expect(second).not.toEqual(first);
    expect(await idsAt(61, pool)).toEqual(second);
  });
});

describe('the client of write', () => {
  const refusing = { query: () => Promise.reject(serverError('23503')) } as unknown as pg.PoolClient;

  it('refuses a late query only through its callback', async () => {
    const write = vi.fn<(client: pg.PoolClient) => void>();
    await withGuardedClient(refusing, 'write', write);
    const callback = vi.fn();
    expect(await write.mock.lastCall?.[0].query('insert', callback)).toBeUndefined();
    await expect.poll(() => `${callback.mock.lastCall}`).toContain('takes no more queries');
  });

  it('keeps the error that write throws in place of an error of the server', async () => {
    const own = new Error('wait for the customer');
    const write = (client: pg.PoolClient) => client.query('insert').catch(() => Promise.reject(own));
    await expect(withGuardedClient(refusing, 'write', write)).rejects.toBe(own);
  });
});
