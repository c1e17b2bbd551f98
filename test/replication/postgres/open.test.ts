/** The arguments that the ready store on PostgreSQL refuses before it connects. Its other tests are in test/servers/postgres/ready-store. */
import { openPostgresStore } from 'isthmus/replication/postgres';
import pg from 'pg';
import { expect, it, vi } from 'vitest';

const URL_WITH_PASSWORD = 'postgres://app:secret@db.invalid/orders';

it.each([
  ['a URL', URL_WITH_PASSWORD],
  ['a client', new pg.Client(URL_WITH_PASSWORD)],
  ['undefined', undefined],
])('%s in place of the pool is refused, and the error shows no password', async (_, pool) => {
  const opening = openPostgresStore(pool as never);
  await expect(opening).rejects.toMatchObject({ code: 'invalidArgument', message: expect.stringMatching(/Pool/) });
  await expect(opening).rejects.not.toThrow('secret');
});

it.each([
  { schema: '' },
  { schema: 'a"b' },
  { schema: 'Upper' },
  { schema: 'x'.repeat(64) },
  { node: 7 },
  { onCopies: 'yes' },
])('the options %o are refused before a connection is opened', async (options) => {
  const pool = { connect: vi.fn(), totalCount: 0 };
  const message = expect.stringContaining(Object.keys(options).join());
  await expect(openPostgresStore(pool, options as never)).rejects.toMatchObject({ code: 'invalidArgument', message });
  expect(pool.connect).not.toHaveBeenCalled();
});
