/** Where connections come from: a pool that the storage opens for a URL, or the pool of the host. */
import type pg from 'pg';
import { IsthmusError } from '../../modules/errors.js';
import { orAborted, systemClock, withTimeLimit } from '../../platform/index.js';
import { watchOpeningTimes } from './opening-times.js';

/** A connection that is taken from a pool. */
export interface Session {
  /** The same object for all sessions on one connection. */
  readonly connection: object;
  /** When the connection was opened, if that can be earlier than its first session. */
  readonly openedAtMs?: number | undefined;
  /** The id that the server, or a pooler, has given the connection. */
  readonly processId: unknown;
  query<Row extends pg.QueryResultRow>(text: string, values?: unknown[]): Promise<pg.QueryResult<Row>>;
  /** Gives the connection back. A failed one is closed, which also rolls its transaction back. */
  release(hasFailed: boolean): void;
}

export interface Pool {
  connect(): Promise<Session>;
  /** Creates a client with the same options, outside the pool. */
  newClient(): pg.Client;
  close(): Promise<void>;
}

interface OwnPoolOptions {
  readonly url: string;
  readonly password: (() => string | Promise<string>) | undefined;
  readonly max: number;
  readonly timeoutMs: number;
  readonly onError: (error: unknown) => void;
}

export async function loadDriver(): Promise<typeof pg> {
  const { default: driver } = await import('pg').catch((cause: unknown) => {
    throw new IsthmusError('invalidOperation', 'the package pg cannot be loaded: run `npm install pg`', { cause });
  });
  return driver;
}

export function ownPool(driver: typeof pg, { url, password, max, timeoutMs, onError }: OwnPoolOptions): Pool {
  const config = { connectionString: url, ...limitsOf(timeoutMs) };
  class Client extends driver.Client {
    constructor() {
      super(config);
      if (password === undefined) return;
      // `pg` ignores its option `password` beside a URL, even if the URL has none.
      Object.assign(this, { password: () => password() });
      // If that function fails, `pg` would leave the connection open, and the server would run out of them.
      this.connection.once('error', () => this.connection.stream.destroy());
    }
  }
  const pool = new driver.Pool({ ...config, max, Client }).on('error', (error) => {
    // `pg` attaches the whole client to this error, and a logger would print its credentials.
    Reflect.deleteProperty(error, 'client');
    onError(error);
  });
  return {
    connect: async () => {
      const client = await pool.connect();
      return sessionOf(client, (text, values) => client.query(text, values));
    },
    newClient: () => new Client(),
    close: () => pool.end(),
  };
}

/** Leaves the pool as it is. It may have no time limits, and type parsers of its own, so each call brings those along. */
export function hostPool(driver: typeof pg, pool: pg.Pool, timeoutMs: number): Pool {
  const limits = limitsOf(timeoutMs);
  const perQuery = { query_timeout: limits.query_timeout, types: driver.types };
  const { options } = pool;
  const Client = (options.Client ?? driver.Client) as typeof pg.Client;
  const openingTimeOf = watchOpeningTimes(pool);
  return {
    connect: async () => {
      const client = await connectWithin(pool, timeoutMs);
      const session = sessionOf(client, (text, values = []) => client.query({ text, values, ...perQuery }));
      return { ...session, openedAtMs: openingTimeOf(client) };
    },
    // The password is not enumerable.
    newClient: () => new Client({ ...options, password: options.password, ...limits }),
    close: async () => undefined,
  };
}

export function connectWithin(pool: pg.Pool, timeoutMs: number): Promise<pg.PoolClient> {
  const connecting = pool.connect();
  return withTimeLimit(systemClock, timeoutMs, (signal) =>
    orAborted(connecting, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
      connecting.then((late) => late.release()).catch(() => undefined);
      throw new Error(`\`pool\` has given no connection within ${timeoutMs} ms`);
    }),
  );
}

function limitsOf(timeoutMs: number) {
  return {
    connectionTimeoutMillis: timeoutMs,
    // The server cancels a statement first. This limit is for a server that does not answer at all.
    query_timeout: Math.min(2 ** 31 - 1, timeoutMs + 1_000),
    keepAlive: true,
  };
}

function sessionOf(client: pg.PoolClient, query: Session['query']): Session {
  // Without a listener, a connection that breaks between two statements would end the process. The next statement fails anyway.
  const ignore = () => undefined;
  client.on('error', ignore);
  return {
    connection: client,
    processId: 'processID' in client ? client.processID : undefined,
    query,
    release: (hasFailed) => (hasFailed ? client.release(true) : client.off('error', ignore).release()),
  };
}
