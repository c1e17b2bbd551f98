/** `testBroker` on the ready store on PostgreSQL. Each cluster has its own schema. */
import { openPostgresStore } from 'isthmus/replication/postgres';
import pg from 'pg';
import { afterAll } from 'vitest';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { type Step, type TestDatabase, testReadyStore } from '../../../replication/ready-store/broker-setup.js';
import { backUpTables, FAST, newName } from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);

type Query = (...args: unknown[]) => Promise<unknown>;

function textOf(statement: unknown): string {
  return typeof statement === 'string' ? statement : (statement as pg.QueryConfig).text;
}

/** The statements keep their order. A statement that fails also aborts the open transaction, as a failure in the server does. */
function interceptStatements(client: pg.PoolClient, step: Step): void {
  const send = client.query.bind(client) as Query;
  async function run(args: readonly unknown[]): Promise<unknown> {
    try {
      if (textOf(args[0]) !== 'ROLLBACK') await step();
    } catch (error) {
      await send('SELECT 1 / 0').catch(() => undefined);
      throw error;
    }
    return send(...args);
  }
  let last: Promise<unknown> = Promise.resolve();
  const intercepted: Query = (...args) => {
    const result = last.then(() => run(args));
    last = result.catch(() => undefined);
    return result;
  };
  Object.assign(client, { query: intercepted });
}

function newDatabase(): TestDatabase {
  const schema = newName();
  return {
    async open(codec, step) {
      const pool = new pg.Pool({ connectionString: server.url });
      pool.on('connect', (client) => interceptStatements(client, step));
      const store = await openPostgresStore(pool, { schema, codec });
      return { store, close: () => store.close().then(() => pool.end()) };
    },
    backUp: () => backUpTables(server.url, schema),
    async remove() {
      await query(server.url, `DROP SCHEMA IF EXISTS ${schema}, ${schema}_backups CASCADE`);
    },
  };
}

testReadyStore(newDatabase, [1, 2]);
