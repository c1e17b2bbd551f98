/** How the destination lends a client to `write`. */
import { EventEmitter } from 'node:events';
import type pg from 'pg';
import { describe, expect, it, vi } from 'vitest';
import { withGuardedClient } from '../../../src/forwarding/postgres/guarded-client.js';
import { serverError } from './offers.js';

describe('the client of write', () => {
  const refusing = { query: () => Promise.reject(serverError('23503')) } as unknown as pg.PoolClient;

  it('refuses a late query only through its callback', async () => {
    const write = vi.fn<(client: pg.PoolClient) => void>();
    await withGuardedClient(refusing, 'write', write);
    const callback = vi.fn();
    expect(await write.mock.lastCall?.[0].query('insert', callback)).toBeUndefined();
    await expect.poll(() => `${callback.mock.lastCall}`).toContain('takes no more queries');
  });

  it('refuses a query after a rollback, also with a version of pg that does not tell the status', async () => {
    const connection = new EventEmitter();
    const query = vi.fn(async () => connection.emit('readyForQuery', { status: 'I' }));
    const write = (client: pg.PoolClient) => client.query('rollback').then(() => client.query('insert'));
    const lent = withGuardedClient({ connection, query } as unknown as pg.PoolClient, 'write', write);
    await expect(lent).rejects.toThrow('must not commit or roll back');
    expect([query.mock.calls, connection.eventNames()]).toEqual([[['rollback']], []]);
  });

  it('keeps the error that write throws in place of an error of the server', async () => {
    const own = new Error('wait for the customer');
    const write = (client: pg.PoolClient) => client.query('insert').catch(() => Promise.reject(own));
    await expect(withGuardedClient(refusing, 'write', write)).rejects.toBe(own);
  });
});
