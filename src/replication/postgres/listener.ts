/** Listens for the appends of other processes, on one connection beside the pool. A failure costs only time, so it is not reported. */
import type pg from 'pg';
import {
  type ClientPool,
  clientBeside,
  primaryOf,
  StandingConnection,
  showsAddress,
} from '../../platform/postgres/index.js';
import { queryOn } from './connections.js';

export interface Listening {
  readonly driver: typeof pg;
  readonly pool: ClientPool;
  readonly channel: string;
  readonly sender: string;
  readonly timeoutMs: number;
}

/** Returns the function that ends it. */
export function listen(listening: Listening, onWrite: (topic: string) => void): () => Promise<void> {
  const { driver, pool, channel, sender, timeoutMs } = listening;
  if (!showsAddress(pool)) return async () => undefined;
  const limits = { connectionTimeoutMillis: timeoutMs, query_timeout: timeoutMs, keepAlive: true };

  async function serve(client: pg.Client): Promise<void> {
    const query = queryOn(client);
    const [server] = await query('SELECT pg_backend_pid() AS pid');
    // A pooler gives its clients ids of its own. It would leave LISTEN in a session that other clients use.
    if (server?.pid !== String(Reflect.get(client, 'processID'))) return void standing.close();
    client.on('notification', ({ payload = '' }) => {
      const end = payload.indexOf(' ');
      if (payload.slice(0, end) !== sender) onWrite(payload.slice(end + 1));
    });
    await query(`LISTEN ${channel}`);
  }

  const standing = new StandingConnection({
    newClient: () => clientBeside(driver, pool, limits),
    start: serve,
    onError: () => undefined,
  });
  const { watchers } = primaryOf(pool);
  const reconnect = (): void => standing.reconnect();
  watchers.add(reconnect);
  return () => {
    watchers.delete(reconnect);
    return standing.close();
  };
}
