/** Where connections come from: a pool that the storage opens for a URL, or the pool of the host. */
import type pg from 'pg';
import {
  type ClientPool,
  clientBeside,
  ignoreError,
  orTimedOut,
  type Primary,
  primaryOf,
} from '../../../platform/postgres/index.js';

/** A connection that is taken from a pool. */
export interface Session {
  /** The id that the server, or a pooler, has given the connection. */
  readonly processId: unknown;
  query<Row extends pg.QueryResultRow>(text: string, values?: unknown[]): Promise<pg.QueryResult<Row>>;
  /** Gives the connection back. A failed one is closed, which also rolls its transaction back. */
  release(hasFailed: boolean): void;
}

export interface Pool {
  readonly primary: Primary;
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
  const primary = primaryOf(pool);
  return {
    primary,
    connect: async () => {
      // This pool has its own timeout.
      const client = await primary.borrow(timeoutMs, () => pool.connect());
      return sessionOf(client, (text, values) => client.query(text, values));
    },
    newClient: () => new Client(),
    close: () => pool.end(),
  };
}

/** Leaves the pool as it is. It may have no time limits, and type parsers of its own, so each call brings those along. */
export function hostPool(driver: typeof pg, pool: ClientPool, timeoutMs: number): Pool {
  const limits = limitsOf(timeoutMs);
  const perQuery = { query_timeout: limits.query_timeout, types: driver.types };
  const primary = primaryOf(pool);
  return {
    primary,
    connect: async () => {
      const client = await primary.borrow(timeoutMs);
      // Older versions of `pg` ignore the `query_timeout` of a single query. Newer versions time out first, with the same message.
      return sessionOf(client, (text, values = []) =>
        orTimedOut(client.query({ text, values, ...perQuery }), limits.query_timeout, 'Query read timeout'),
      );
    },
    newClient: () => clientBeside(driver, pool, limits),
    close: async () => undefined,
  };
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
  client.on('error', ignoreError);
  return {
    processId: 'processID' in client ? client.processID : undefined,
    query,
    release: (hasFailed) => (hasFailed ? client.release(true) : client.off('error', ignoreError).release()),
  };
}
