/** The logical replication of PostgreSQL, on an ordinary table. */
import pg from 'pg';
import type { Stage } from '../race/stage.js';
import { createPostgresTable } from './logs/postgres-table.js';
import type { OpenPair } from './pair.js';
import type { Database, Server } from './server.js';

/** A streaming subscription gets the backlog from the log, and runs in both directions. A new subscription copies the table. */
export type Subscription = 'streaming' | 'new';

/** A subscription applies transactions in the order of their commits, and the last write of a backlog runs alone. */
const LAST_ROW = 'SELECT topic, id FROM messages ORDER BY id DESC LIMIT 1';
const WORKER_START = `SELECT 1000 * extract(epoch FROM backend_start)::float8 AS ms
  FROM pg_stat_activity JOIN pg_stat_subscription USING (pid) WHERE worker_type = 'apply'`;

export async function logicalPair(
  stage: Stage,
  [eastServer, westServer]: readonly [Server, Server],
  kind: Subscription,
): Promise<OpenPair> {
  const [toEast, toWest] = [await stage.linkTo(eastServer.port), await stage.linkTo(westServer.port)];

  return async (east, west) => {
    const logs = { east: await createPostgresTable(east.pool), west: await createPostgresTable(west.pool) };
    const subscribers = kind === 'streaming' ? [west, east] : [west];
    const onSubscribers = (text: string) => Promise.all(subscribers.map(({ pool }) => pool.query(text)));
    if (kind === 'streaming') {
      await Promise.all([subscribe(west, east, toEast, kind), subscribe(east, west, toWest, kind)]);
    }
    let lastRow: unknown[] = [];
    return {
      ...logs,
      table: 'messages',
      topicOfRow: 'NEW.topic',
      async prepare() {
        if (kind === 'new') await subscribe(west, east, toEast, kind);
        lastRow = Object.values((await east.pool.query(LAST_ROW)).rows[0]);
      },
      start: async () => void (await onSubscribers('ALTER SUBSCRIPTION race ENABLE')),
      async hasBacklog() {
        return (await west.pool.query('SELECT FROM messages WHERE topic = $1 AND id = $2', lastRow)).rowCount === 1;
      },
      startedAtMs: async () => (await west.pool.query(WORKER_START)).rows[0].ms,
      stop: async () => void (await onSubscribers('DROP SUBSCRIPTION race')),
    };
  };
}

/** The subscription is disabled. `binary` is its fastest setting, and `origin` keeps a copy from going back. */
async function subscribe(subscriber: Database, publisher: Database, port: number, kind: Subscription): Promise<void> {
  await publisher.pool.query('CREATE PUBLICATION race FOR TABLE messages');
  await publisher.pool.query("SELECT pg_create_logical_replication_slot('race', 'pgoutput')");
  const url = new URL(publisher.url);
  url.port = String(port);
  url.search = 'sslmode=disable&gssencmode=disable';
  await subscriber.pool.query(`CREATE SUBSCRIPTION race CONNECTION ${pg.escapeLiteral(url.href)} PUBLICATION race WITH (
    enabled = false, create_slot = false, copy_data = ${kind === 'new'}, synchronous_commit = on, binary = true, origin = none)`);
}
