/** `BrokerStorage` in two tables. Advisory locks order the transactions that use the same keys. */
import type { PoolClient, QueryResult } from 'pg';
import { checkInteger, IsthmusError, show } from '../../core/errors.js';
import { callHost } from '../../platform/index.js';
import type { BrokerStorage, StorageChange } from '../../ports/index.js';
import { Connections } from './connections.js';
import { Notifications } from './notifications.js';
import { Statements } from './statements.js';

/** The options of `openPostgresStorage`. */
export interface PostgresStorageOptions {
  /** The primary server, for example `postgres://user:password@host/database`. The URL takes the TLS options of `pg`. */
  readonly url: string;
  /** The schema of the two tables; default `isthmus`. It is created if it is missing. Each cluster needs its own. */
  readonly schema?: string;
  /** The most connections for reads and transactions; default 10, of which one is kept for leases. One more listens for notifications. */
  readonly maxConnections?: number;
  /**
   * How long a statement or the wait for a lock may take, and the queue for connections may stand still, in milliseconds; default
   * 30,000. The server ends the transaction of a process that is silent for a third of this time, so that a frozen process does
   * not keep its locks.
   */
  readonly timeoutMs?: number;
  /**
   * Whether processes wake each other with LISTEN and NOTIFY. Default: true, unless a pooler such as PgBouncer answers. Without it,
   * a process finds the writes of others after `pollMs` of `openBroker`.
   */
  readonly listen?: boolean;
  /** Called when an unused connection or the connection for notifications fails. Both are replaced. */
  readonly onError?: (error: unknown) => void;
}

/** A `BrokerStorage` in two tables of PostgreSQL. */
export interface PostgresStorage extends BrokerStorage {
  watch(wake: (key: string) => void): void;
  /** Waits for calls in progress, and closes all connections. */
  close(): Promise<void>;
}

/** Connects, and creates the tables if they are missing. Rejects with `invalidArgument` for an invalid option. */
export async function openPostgresStorage(options: PostgresStorageOptions): Promise<PostgresStorage> {
  const { url, schema = 'isthmus', listen } = options;
  const onError = (error: unknown) => callHost('onError', () => options.onError?.(error));
  // The message does not show the value, because a URL can contain a password.
  if (typeof url !== 'string' || !/^postgres(ql)?:\/\/./.test(url)) {
    throw new IsthmusError('invalidArgument', 'url must start with postgres:// or postgresql://');
  }
  if (typeof schema !== 'string' || !/^[a-z_][a-z0-9_]{0,62}$/.test(schema)) {
    const rule = 'must be 1..63 lower-case letters, digits and underscores, and not start with a digit';
    throw new IsthmusError('invalidArgument', `schema is ${show(schema)}: ${rule}`);
  }
  if (listen !== undefined && typeof listen !== 'boolean') {
    throw new IsthmusError('invalidArgument', `listen is ${show(listen)}: must be true or false`);
  }
  const max = checkInteger('maxConnections', options.maxConnections ?? 10, 1);
  const timeoutMs = checkInteger('timeoutMs', options.timeoutMs ?? 30_000, 3, 2 ** 31 - 1);
  const { default: pg } = await import('pg').catch((cause: unknown) => {
    throw new IsthmusError('invalidOperation', 'the package pg cannot be loaded: run `npm install pg`', { cause });
  });
  const config = {
    connectionString: url,
    connectionTimeoutMillis: timeoutMs,
    // The server cancels a statement first. This limit is for a server that does not answer at all.
    query_timeout: Math.min(2 ** 31 - 1, timeoutMs + 1_000),
    keepAlive: true,
  };
  const connections = new Connections(new pg.Pool({ ...config, max }).on('error', onError), max, timeoutMs);
  const sql = new Statements(schema, timeoutMs, pg.escapeLiteral);
  const listens = await connections
    .use(async (client) => {
      await createTables(client, sql);
      return listen ?? (await isDirect(client));
    })
    .catch(async (error: unknown) => {
      await connections.close();
      throw error;
    });
  const notifications = listens ? new Notifications(() => new pg.Client(config), schema, onError) : undefined;
  const query = (text: string, keys?: readonly string[]) =>
    connections.use(async (client) => (await resultsOf(client, text)).at(-1), keys);
  let closed: Promise<unknown> | undefined;
  return {
    get: async (keys) => valuesOf(keys, await query(sql.get(keys), keys)),
    read: async (log, from, limits) => {
      const rows: readonly { index: string; bytes: string }[] = (await query(sql.read(log, from, limits)))?.rows ?? [];
      return rows.map(({ index, bytes }) => ({ index: Number(index), bytes: Buffer.from(bytes, 'hex') }));
    },
    update: async (keys, decide) => {
      const { puts, deletes } = await connections.lock(keys, (client, waits) =>
        update(client, sql, keys, waits, decide),
      );
      notifications?.send([...puts.map(({ key }) => key), ...deletes]);
    },
    watch: (wake) => notifications?.watch(wake),
    close: async () => {
      closed ??= Promise.all([connections.close(), notifications?.close()]);
      await closed;
    },
  };
}

async function createTables(client: PoolClient, sql: Statements): Promise<void> {
  const [found] = (await client.query<{ schema: boolean; tables: boolean }>(sql.find)).rows;
  // Look first, because `IF NOT EXISTS` also needs the right to create.
  if (!found?.tables) await client.query(sql.create(!found?.schema));
}

/** False if a pooler answers, because a pooler gives its clients process ids of its own. */
async function isDirect(client: PoolClient): Promise<boolean> {
  const { rows } = await client.query<{ id: number }>('SELECT pg_backend_pid() AS id');
  return !('processID' in client) || client.processID === rows[0]?.id;
}

/** Returns undefined if a key is locked by another transaction, and this one must not wait. */
async function update(
  client: PoolClient,
  sql: Statements,
  keys: readonly string[],
  waits: boolean,
  decide: Parameters<BrokerStorage['update']>[1],
): Promise<StorageChange | undefined> {
  const results = await resultsOf(client, sql.lockAndGet(keys, waits));
  if (results.at(-2)?.rows[0]?.locked !== true) {
    await client.query('ROLLBACK');
    return undefined;
  }
  const change = decide(valuesOf(keys, results.at(-1)));
  for (const { text, values } of sql.writes(change)) await client.query(text, values);
  await client.query('COMMIT');
  return change;
}

/** For a text of several statements, `pg` returns a list, although its types do not say so. */
async function resultsOf(client: PoolClient, text: string): Promise<readonly QueryResult[]> {
  return (await client.query(text)) as unknown as readonly QueryResult[];
}

function valuesOf(keys: readonly string[], result: QueryResult | undefined): (string | undefined)[] {
  const found = new Map(result?.rows.map(({ key, value }: { key: string; value: string }) => [key, value]));
  return keys.map((key) => found.get(key));
}
