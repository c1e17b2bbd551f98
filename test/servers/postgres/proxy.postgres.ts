/** The example proxy on PostgreSQL. */
import { testForwardingStore } from 'isthmus/testing';
import pg from 'pg';
import { afterAll, describe, it } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { expectEachRecordOnce, tableSetup } from '../../support/proxy-example.js';

// No test crashes the server.
const server = await startPostgres({ fsync: 'off' });
const admin = new pg.Pool({ connectionString: server.url });
afterAll(() => admin.end().then(() => server.stop()));

let schemas = 0;
async function emptySchema(): Promise<string> {
  const name = `proxy_${schemas++}`;
  await admin.query(`CREATE SCHEMA ${name}`);
  return `${server.url}?options=${encodeURIComponent(`-c search_path=${name}`)}`;
}

describe.concurrent('its table', () => testForwardingStore(async () => tableSetup(await emptySchema(), true), it));

it('the proxy stores each record once and in order, despite kills, lost answers, splits, merges and pruning', async () =>
  expectEachRecordOnce(await emptySchema()));
