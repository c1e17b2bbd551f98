/** What one transaction of the destination decides, given the responses of the server. */
import { EventEmitter } from 'node:events';
import pg from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Database } from '../../../src/forwarding/postgres/database.js';
import { DestinationStatements } from '../../../src/forwarding/postgres/destination-statements.js';
import type { ServerError } from '../../../src/forwarding/postgres/failures.js';
import { checkProgress } from '../../../src/forwarding/postgres/lost-progress.js';
import { checkedSettings } from '../../../src/forwarding/postgres/options.js';
import type { Row } from '../../../src/forwarding/postgres/rows.js';
import { Primary } from '../../../src/platform/postgres/primary.js';
import { HOST, ONLY_POOL, rowsAt, serverError, spanOf } from './offers.js';

/** A database with these windows, and with rows in its table. Each swap of the shard `a` succeeds. */
function stageOf(windows: readonly Row[]) {
  const [write, onRejected, release] = [vi.fn(), vi.fn(), vi.fn()];
  const query = async ({ text }: pg.QueryConfig) => ({
    rows: text.includes('BEGIN') ? [...windows, { source: 'a', isNew: 'f' }] : [{ quoted: 'orders' }],
  });
  const pool = { connect: async () => Object.assign(new EventEmitter(), { query, release }) } as unknown as pg.Pool;
  const options = { name: 'n', source: HOST, startsEmpty: ['orders'], write, onRejected };
  const settings = checkedSettings<number, unknown>(options, 1);
  const database = new Database(pool, ONLY_POOL, new DestinationStatements(settings, pg.escapeLiteral), settings);
  return { database, write, onRejected, release };
}

it('the record after a rejected one goes to write if another process has stored the rejected one', async () => {
  const { database, write, onRejected } = stageOf(rowsAt({ a: 0 }));
  await database.transact([spanOf('a', -1, 1)], 0, { record: 0, error: serverError('22P02') as ServerError });
  expect(write.mock.lastCall?.[1]).toEqual([1]);
  expect(onRejected).not.toHaveBeenCalled();
});

it('rows without progress are refused', async () => {
  await expect(stageOf([]).database.transact([spanOf('a', 0, 1)], 0, undefined)).rejects.toThrow('has no progress');
});

it('a database without progress may start only if the tables of startsEmpty can be read and have no rows', async () => {
  const settings = { name: 'n', startsEmpty: ['orders'], schema: undefined, timeoutMs: 100 };
  const query = vi.fn();
  const check = () =>
    checkProgress({ query }, new DestinationStatements(settings, pg.escapeLiteral), settings, ONLY_POOL);
  query.mockResolvedValueOnce([{ quoted: 'orders' }]).mockResolvedValueOnce([]);
  await expect(check()).resolves.toBeUndefined();
  query.mockRejectedValueOnce(serverError('42501'));
  await expect(check()).rejects.toThrow('cannot read the table "orders"');
});

it('a read-only error closes the connection, and a bad record does not', async () => {
  const { database, write, release } = stageOf(rowsAt({ a: 0 }));
  for (const code of ['25006', '22P02']) {
    write.mockRejectedValueOnce(serverError(code));
    await database.transact([spanOf('a', 0, 1)], 0, undefined);
  }
  expect(release.mock.calls).toEqual([[true], [false]]);
});

it('a list that fails with an unknown error keeps its connection for the search', async () => {
  const { database, write, release } = stageOf(rowsAt({ a: 0 }));
  const canReconnect = vi.spyOn(Primary.prototype, 'canReconnect').mockResolvedValue(true);
  onTestFinished(() => canReconnect.mockRestore());
  write.mockRejectedValue(serverError('XX000'));
  for (const upTo of [2, 1]) await database.transact([spanOf('a', 0, upTo)], 0, undefined);
  expect(release.mock.calls).toEqual([[false], [true]]);
});
