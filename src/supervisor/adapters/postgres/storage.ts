/** `BrokerStorage` in two tables. Advisory locks order the transactions that use the same keys. */
import type { QueryResult } from 'pg';
import { checkInteger, IsthmusError, show } from '../../../modules/errors.js';
import { callHost } from '../../../platform/index.js';
import { type ClientPool, checkSchema, literalQuoter, loadDriver } from '../../../platform/postgres/index.js';
import type { BrokerStorage, StorageChange } from '../../ports/index.js';
import { Notifications } from './notifications.js';
import { hostPool, ownPool, type Session } from './pool.js';
import { SharedConnections } from './shared-connections.js';
import { StorageStatements } from './storage-statements.js';

/** The options of `openPostgresStorage`. */
export interface PostgresStorageOptions {
  /** The primary server, for example `postgres://user:password@host/database`. The URL takes the TLS options of `pg`. */
  readonly url: string;
  /** Returns the password for each new connection, such as a short-lived token. It replaces the password of the URL. */
  readonly password?: () => string | Promise<string>;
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

/** The options of `openPostgresStorage` for a pool of your own. */
export interface PostgresPoolOptions extends Omit<PostgresStorageOptions, 'url' | 'password'> {
  /**
   * A `Pool` of `pg`. The storage takes at most `maxConnections` of it, and never ends it. Listen to its event `error` yourself.
   * A wrapper should pass on `options`, because notifications need a connection outside the pool.
   */
  readonly pool: { readonly totalCount: number; connect(): Promise<unknown> };
}

/** A `BrokerStorage` in two tables of PostgreSQL. */
export interface PostgresStorage extends BrokerStorage {
  watch(wake: (key: string) => void): void;
  /** Waits for calls in progress, and closes the connections that the storage has opened. */
  close(): Promise<void>;
}

/**
 * Opens a PostgreSQL database as the storage of `openBroker`. Connects, and creates the tables if they are missing. Rejects with
 * `invalidArgument` for an invalid option.
 *
 * @example
 * ```ts
 * const storage = await openPostgresStorage({ url: 'postgres://shop@db.example/shop' });
 * const broker = await openBroker(storage, { cluster: 'east', remotes: ['west'] });
 * ```
 */
export async function openPostgresStorage(
  options: PostgresStorageOptions | PostgresPoolOptions,
): Promise<PostgresStorage> {
  const { schema = 'isthmus', listen } = options;
  const onError = (error: unknown) => callHost('onError', () => options.onError?.(error));
  const server = checkedServer(options);
  checkSchema(schema);
  if (listen !== undefined && typeof listen !== 'boolean') {
    throw new IsthmusError('invalidArgument', `listen is ${show(listen)}: must be true or false`);
  }
  const canListen = !('pool' in server) || server.pool.options !== undefined;
  if (listen === true && !canListen) {
    throw new IsthmusError('invalidArgument', 'listen is true: pool must then have the options of a Pool of pg');
  }
  const poolSize = 'pool' in server ? server.pool.options?.max : undefined;
  const max = checkInteger('maxConnections', options.maxConnections ?? Math.min(10, poolSize ?? 10), 1, poolSize);
  const timeoutMs = checkInteger('timeoutMs', options.timeoutMs ?? 30_000, 3, 2 ** 31 - 1);
  const pg = await loadDriver();
  const pool =
    'pool' in server ? hostPool(pg, server.pool, timeoutMs) : ownPool(pg, { ...server, max, timeoutMs, onError });
  const connections = new SharedConnections(pool, max, timeoutMs);
  const sql = new StorageStatements(schema, timeoutMs, literalQuoter(pg));
  const listens = await connections
    .use(async (client) => {
      await createTables(client, sql);
      return listen ?? (canListen && (await isDirect(client)));
    })
    .catch(async (error: unknown) => {
      await connections.close();
      throw error;
    });
  const notifications = listens ? new Notifications(pool.newClient, schema, onError) : undefined;
  const onMoved = () => notifications?.reconnect();
  pool.primary.watchers.add(onMoved);
  const query = (text: string, keys?: readonly string[]) =>
    connections.use(async (client) => (await resultsOf(client, text)).at(-1), keys);
  let closed: Promise<unknown> | undefined;
  return {
    get: async ([...keys]) => valuesOf(keys, await query(sql.get(keys), keys)),
    read: async (log, from, limits) => {
      const rows: readonly { index: string; bytes: string }[] = (await query(sql.read(log, from, limits)))?.rows ?? [];
      return rows.map(({ index, bytes }) => ({ index: Number(index), bytes: Buffer.from(bytes, 'hex') }));
    },
    update: async ([...keys], decide) => {
      const outcome = await connections.lock(keys, (client, waits) => update(client, sql, keys, waits, decide));
      if ('thrown' in outcome) throw outcome.thrown;
      const { puts, deletes } = outcome.change;
      notifications?.send([...puts.map(({ key }) => key), ...deletes]);
    },
    watch: (wake) => notifications?.watch(wake),
    close: async () => {
      pool.primary.watchers.delete(onMoved);
      closed ??= Promise.all([connections.close(), notifications?.close()]);
      await closed;
    },
  };
}

type Server =
  { readonly pool: ClientPool } | { readonly url: string; readonly password: PostgresStorageOptions['password'] };

/** The messages do not show the values, because each can contain a password. */
function checkedServer({ url, password, pool }: Partial<PostgresStorageOptions & PostgresPoolOptions>): Server {
  const invalid = (rule: string) => new IsthmusError('invalidArgument', rule);
  if (typeof pool?.connect === 'function' && ('options' in pool || typeof pool.totalCount === 'number')) {
    if (url !== undefined || password !== undefined)
      throw invalid('pool excludes url and password: set them in the pool');
    return { pool: pool as ClientPool };
  }
  if (pool !== undefined && url === undefined) throw invalid('pool must be a Pool of the package pg');
  if (typeof url !== 'string' || !/^postgres(ql)?:\/\/./.test(url))
    throw invalid('url must start with postgres:// or postgresql://');
  if (password !== undefined && typeof password !== 'function')
    throw invalid('password must be a function: put a fixed one into url');
  return { url, password };
}

async function createTables(client: Session, sql: StorageStatements): Promise<void> {
  const [found] = (await client.query<{ schema: boolean; tables: boolean }>(sql.find)).rows;
  // Look first, because `IF NOT EXISTS` also needs the right to create.
  if (!found?.tables) await client.query(sql.create(!found?.schema));
}

/** False if a pooler answers, because a pooler gives its clients process ids of its own. */
async function isDirect(client: Session): Promise<boolean> {
  const { rows } = await client.query<{ id: number }>('SELECT pg_backend_pid() AS id');
  return client.processId === undefined || client.processId === rows[0]?.id;
}

/** An exception of `decide` is a value here, because a failed call would close its working connection. */
type Outcome = { readonly change: StorageChange } | { readonly thrown: unknown };

/** Returns undefined if a key is locked by another transaction, and this one must not wait. */
async function update(
  client: Session,
  sql: StorageStatements,
  keys: readonly string[],
  waits: boolean,
  decide: Parameters<BrokerStorage['update']>[1],
): Promise<Outcome | undefined> {
  const results = await resultsOf(client, sql.lockAndGet(keys, waits));
  if (results.at(-2)?.rows[0]?.locked !== true) {
    await client.query('ROLLBACK');
    return undefined;
  }
  let change: StorageChange;
  try {
    change = decide(valuesOf(keys, results.at(-1)));
  } catch (thrown) {
    await client.query('ROLLBACK');
    return { thrown };
  }
  for (const { text, values } of sql.writes(change)) await client.query(text, values);
  await client.query('COMMIT');
  return { change };
}

/** For a text of several statements, `pg` returns a list, although its types do not say so. */
async function resultsOf(client: Session, text: string): Promise<readonly QueryResult[]> {
  return (await client.query(text)) as unknown as readonly QueryResult[];
}

function valuesOf(keys: readonly string[], result: QueryResult | undefined): (string | undefined)[] {
  const found = new Map(result?.rows.map(({ key, value }: { key: string; value: string }) => [key, value]));
  return keys.map((key) => found.get(key));
}
