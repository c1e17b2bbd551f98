/** `BrokerStorage` in two tables. Advisory locks order the transactions that use the same keys. */
import type { Pool, PoolClient, QueryResult } from 'pg';
import { checkInteger, IsthmusError, show } from '../../core/errors.js';
import type { BrokerStorage, LogEntry, ReadLimits, StorageChange } from '../../ports/index.js';
import { Notifications } from './notifications.js';
import { Statements } from './statements.js';

export interface PostgresStorageOptions {
  /** The primary server, for example `postgres://user:password@host/database`. The URL takes the TLS options of `pg`. */
  readonly url: string;
  /** The schema of the two tables; default `isthmus`. It is created if it is missing. Each cluster needs its own. */
  readonly schema?: string;
  /** The most connections for reads and transactions; default 10. One more listens for notifications. */
  readonly maxConnections?: number;
  /**
   * How long a connection attempt or a statement may take, in milliseconds; default 30,000. The server ends the transaction of a
   * process that is silent for a third of this time, so that a frozen process does not keep its locks.
   */
  readonly timeoutMs?: number;
  /** Called when an unused connection or the connection for notifications fails. Both are replaced. */
  readonly onError?: (error: unknown) => void;
}

export interface PostgresStorage extends Required<BrokerStorage> {
  /** Waits for calls in progress, and closes all connections. */
  close(): Promise<void>;
}

/** Connects, and creates the tables if they are missing. Rejects with `invalidArgument` for an invalid option. */
export async function openPostgresStorage(options: PostgresStorageOptions): Promise<PostgresStorage> {
  const { url, schema = 'isthmus', onError = () => undefined } = options;
  // The message does not show the value, because a URL can contain a password.
  if (typeof url !== 'string' || !/^postgres(ql)?:\/\/./.test(url)) {
    throw new IsthmusError('invalidArgument', 'url must start with postgres:// or postgresql://');
  }
  if (typeof schema !== 'string' || !/^[a-z_][a-z0-9_]{0,62}$/.test(schema)) {
    const rule = 'must be 1..63 lower-case letters, digits and underscores, and not start with a digit';
    throw new IsthmusError('invalidArgument', `schema is ${show(schema)}: ${rule}`);
  }
  const max = checkInteger('maxConnections', options.maxConnections ?? 10, 1);
  const timeoutMs = checkInteger('timeoutMs', options.timeoutMs ?? 30_000, 3, 2 ** 31 - 1);
  const { default: pg } = await import('pg').catch((cause: unknown) => {
    throw new IsthmusError('invalidOperation', 'the package pg cannot be loaded: run `npm install pg`', { cause });
  });
  const config = {
    connectionString: url,
    connectionTimeoutMillis: timeoutMs,
    query_timeout: timeoutMs,
    keepAlive: true,
  };
  const pool = new pg.Pool({ ...config, max }).on('error', onError);
  const sql = new Statements(schema, timeoutMs, pg.escapeLiteral);
  try {
    await createTables(pool, sql);
  } catch (error) {
    await pool.end();
    throw error;
  }
  const notifications = new Notifications(() => new pg.Client(config), schema, onError);
  let closed: Promise<unknown> | undefined;
  return {
    get: async (keys) => valuesOf(keys, await pool.query(sql.get, [keys])),
    read: (log, from, limits) => read(pool, sql, log, from, limits),
    update: async (keys, decide) => {
      const { puts, deletes } = await withConnection(pool, (client) => update(client, sql, keys, decide));
      notifications.send([...puts.map(({ key }) => key), ...deletes]);
    },
    watch: (wake) => notifications.watch(wake),
    close: async () => {
      closed ??= Promise.all([pool.end(), notifications.close()]);
      await closed;
    },
  };
}

async function createTables(pool: Pool, sql: Statements): Promise<void> {
  const [found] = (await pool.query<{ schema: boolean; tables: boolean }>(sql.find)).rows;
  // Look first, because `IF NOT EXISTS` also needs the right to create.
  if (!found?.tables) await withConnection(pool, (client) => client.query(sql.create(!found?.schema)));
}

async function update(
  client: PoolClient,
  sql: Statements,
  keys: readonly string[],
  decide: Parameters<BrokerStorage['update']>[1],
): Promise<StorageChange> {
  const results = (await client.query(sql.lockAndGet(keys))) as unknown as readonly QueryResult[];
  const change = decide(valuesOf(keys, results.at(-1)));
  for (const { text, values } of sql.writes(change)) await client.query(text, values);
  await client.query('COMMIT');
  return change;
}

async function read(pool: Pool, sql: Statements, log: string, from: number, limits: ReadLimits): Promise<LogEntry[]> {
  const { rows } = await pool.query<{ index: string; bytes: string }>(sql.read, [
    log,
    from,
    limits.maxEntries,
    limits.maxBytes,
  ]);
  return rows.map(({ index, bytes }) => ({ index: Number(index), bytes: Buffer.from(bytes, 'hex') }));
}

/** Closes the connection after a failure, which also rolls its transaction back. */
async function withConnection<Result>(pool: Pool, work: (client: PoolClient) => Promise<Result>): Promise<Result> {
  const client = await pool.connect();
  // Without a listener, a connection that breaks between two statements would end the process. The next statement fails anyway.
  const ignore = () => undefined;
  client.on('error', ignore);
  try {
    const result = await work(client);
    client.off('error', ignore).release();
    return result;
  } catch (error) {
    client.release(true);
    throw error;
  }
}

function valuesOf(keys: readonly string[], result: QueryResult | undefined): (string | undefined)[] {
  const found = new Map(result?.rows.map(({ key, value }: { key: string; value: string }) => [key, value]));
  return keys.map((key) => found.get(key));
}
