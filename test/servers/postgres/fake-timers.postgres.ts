/** A host's test with fake timers can open PostgreSQL, send, and close it. */
import { openPostgresDestination, openPostgresStorage } from 'isthmus/adapters/postgres';
import { openBroker } from 'isthmus/adapters/storage';
import pg from 'pg';
import { describe, expect, it } from 'vitest';
import { bothVersions, sendThrough, stopTimers } from '../../support/fake-timers.js';
import { exactly, OPTIONS, offer, ordersOf, Stage } from './destination-stage.js';

const stage = new Stage();
const today = { openPostgresDestination, openPostgresStorage, openBroker };
let schemas = 0;

const POOLS: [string, () => pg.Pool][] = [
  ['a pool', () => new pg.Pool({ connectionString: stage.url })],
  [
    'a pool with a listener of connect',
    () => new pg.Pool({ connectionString: stage.url }).on('connect', (client) => client.query('select pg_sleep(0.02)')),
  ],
];

describe.each(await bothVersions(today, ['adapters/postgres', 'adapters/storage']))(
  '%s',
  { timeout: 60_000 },
  (_, sdk) => {
    it('a storage with a URL', async () => {
      stopTimers();
      const storage = await sdk.openPostgresStorage({ url: stage.url, schema: `s${schemas++}` });
      expect(await sendThrough(sdk, storage)).toEqual([0, 1, 2]);
      await storage.close();
    });

    it.each(POOLS)('a storage with %s', async (_, newPool) => {
      stopTimers();
      const pool = newPool();
      const storage = await sdk.openPostgresStorage({ pool, schema: `s${schemas++}` });
      expect(await sendThrough(sdk, storage)).toEqual([0, 1, 2]);
      await storage.close();
      await pool.end();
    });

    it.each(POOLS)('a destination with %s', async (_, newPool) => {
      stopTimers();
      const pool = newPool();
      await offer(await sdk.openPostgresDestination(pool, OPTIONS), ordersOf(3));
      await pool.end();
      expect(await stage.figures()).toEqual(exactly(3));
    });
  },
);
