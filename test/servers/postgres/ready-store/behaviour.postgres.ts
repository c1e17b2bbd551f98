/** The behaviour of both ready stores, on PostgreSQL. */
import pg from 'pg';
import { afterAll, describe } from 'vitest';
import { startPostgres } from '../../../../scripts/postgres/server.js';
import { type OpenStore, testBehaviour } from '../../../replication/ready-store/behaviour.js';
import { testReplicated } from '../../../replication/ready-store/replicated.js';
import { FAST, newName, storeOn } from './stage.js';

const server = await startPostgres(FAST);
const direct = new pg.Pool({ connectionString: server.url });
const pooled = new pg.Pool({ connectionString: (await server.startPooler()).url });
const types = { getTypeParser: () => () => 'a value of the application' };
const narrow = new pg.Pool({ connectionString: server.url, max: 1, types });
afterAll(async () => {
  await Promise.all([direct, pooled, narrow].map((pool) => pool.end()));
  await server.stop();
});

describe.each([
  ['on a plain pool', direct],
  ['behind PgBouncer in transaction mode', pooled],
  ['on a pool with one connection and its own type parsers', narrow],
])('%s', (_, pool) => {
  const open: OpenStore = (options) => storeOn(pool, { schema: newName(), ...options });
  testBehaviour(open);
  testReplicated(open);
});
