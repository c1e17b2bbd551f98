/** The behaviour of both ready stores, on PostgreSQL. */
import pg from 'pg';
import { afterAll, describe } from 'vitest';
import { startPostgres } from '../../../../scripts/postgres/server.js';
import { type OpenStore, testBehaviour } from '../../../replication/ready-store/behaviour.js';
import { testReplicated } from '../../../replication/ready-store/replicated.js';
import { FAST, newName, storeOn } from './stage.js';

const server = await startPostgres(FAST);
const pooler = await server.startPooler();
const NARROW = { max: 1, types: { getTypeParser: () => () => 'a value of the application' } };
const pools: pg.Pool[] = [];
afterAll(async () => {
  await Promise.all(pools.map((pool) => pool.end()));
  await server.stop();
});

/** Each store has its own schema. */
function storesAt(url: string, config: pg.PoolConfig = {}): OpenStore {
  const pool = new pg.Pool({ connectionString: url, ...config });
  pools.push(pool);
  return (options) => storeOn(pool, { schema: newName(), ...options });
}

describe('on a plain pool', () => testBehaviour(storesAt(server.url)));
describe('behind PgBouncer, on a pool with one connection and its own type parsers', () =>
  testBehaviour(storesAt(pooler.url, NARROW)));
describe('behind PgBouncer', () => testReplicated(storesAt(pooler.url)));
describe('on a pool with one connection and its own type parsers', () => testReplicated(storesAt(server.url, NARROW)));
describe('on a pool in the pipeline mode of pg', () => testReplicated(storesAt(server.url, { pipeline: true })));
