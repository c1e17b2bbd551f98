/** Borrows the connections of the host's pool, and leaves their sessions as they are. No statement waits longer on the server than its caller. */
import { EventEmitter } from 'node:events';
import type pg from 'pg';
import {
  AS_TEXT,
  type ClientPool,
  close,
  DURABLE,
  ignoreError,
  orTimedOut,
  primaryOf,
} from '../../platform/postgres/index.js';

/** The server ends a wait first. The limit in this process is for a server that does not respond at all. */
const GRACE_MS = 1_000;

/** All columns are text, because the host may have changed the parsers of `pg`. */
export type Row = Readonly<Record<string, string | null | undefined>>;

export type Value = string | number | null | Uint8Array;

/** Returns the rows of the last statement of the text. Only a text with one statement can have values. */
export type Query = (text: string, values?: readonly Value[]) => Promise<Row[]>;

export interface Session {
  readonly query: Query;
  /** Runs a COPY TO STDOUT. The bytes of a row are valid only while `onRow` runs. */
  readonly copy: (text: string, onRow: (row: Buffer) => void) => Promise<void>;
}

export interface Borrowed extends Session {
  readonly client: pg.PoolClient;
  /** A connection that is not `isClean` is closed, which ends its transaction. */
  release(isClean: boolean): void;
}

export class PoolConnections implements Session {
  /** The start of a transaction. It is durable and sees the last commits, whatever the defaults of the server are. */
  readonly settings: string;

  constructor(
    private readonly driver: typeof pg,
    private readonly pool: ClientPool,
    readonly timeoutMs: number,
  ) {
    this.settings = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
      SET LOCAL statement_timeout = ${timeoutMs}; SET LOCAL idle_in_transaction_session_timeout = ${timeoutMs};
      SET LOCAL jit = off; SELECT ${DURABLE}`;
    // An idle connection that breaks reports to its pool, and would end a process without a listener.
    if (pool instanceof EventEmitter && !pool.listeners('error').includes(ignoreError)) pool.on('error', ignoreError);
  }

  async borrow(): Promise<Borrowed> {
    const client = await primaryOf(this.pool).borrow(this.timeoutMs);
    client.on('error', ignoreError);
    return {
      client,
      query: (text, values) => this.inTime(queryOn(client)(text, values)),
      copy: (text, onRow) => this.inTime(copyOn(this.driver, client, text, onRow)),
      release: (isClean) => (isClean ? client.off('error', ignoreError).release() : close(client)),
    };
  }

  async use<Result>(work: (borrowed: Borrowed) => Promise<Result>): Promise<Result> {
    const borrowed = await this.borrow();
    try {
      const result = await work(borrowed);
      borrowed.release(true);
      return result;
    } catch (error) {
      borrowed.release(false);
      throw error;
    }
  }

  /** Runs a statement that commits by itself. It must set its own `lock_timeout`. */
  readonly query: Query = (text, values) => this.use(({ query }) => query(text, values));

  readonly copy: Session['copy'] = (text, onRow) => this.use(({ copy }) => copy(text, onRow));

  /** Gives each statement a transaction at READ COMMITTED, which takes two more round trips. */
  readonly inTransactions: Session = {
    query: (text, values) => this.transaction(({ query }) => query(text, values)),
    copy: (text, onRow) => this.transaction(({ copy }) => copy(text, onRow)),
  };

  transaction<Result>(work: (borrowed: Borrowed) => Promise<Result>): Promise<Result> {
    return this.use(async (borrowed) => {
      await borrowed.query(`BEGIN; ${this.settings}`);
      const result = await work(borrowed);
      await borrowed.query('COMMIT');
      return result;
    });
  }

  /** Runs statements without values as one transaction, in one round trip. */
  script(text: string): Promise<Row[]> {
    return this.query(`${this.settings}; ${text}`);
  }

  inTime<Result>(call: Promise<Result>): Promise<Result> {
    const message = `PostgreSQL has not responded within the timeout of ${this.timeoutMs} ms`;
    return orTimedOut(call, this.timeoutMs + GRACE_MS, message);
  }
}

export function queryOn(client: pg.ClientBase): Query {
  return async (text, values = []) => {
    const results: pg.QueryResult<Row> | pg.QueryResult<Row>[] = await client.query<Row>({
      text,
      values: [...values],
      types: AS_TEXT,
    });
    return [results].flat().at(-1)?.rows ?? [];
  };
}

function copyOn(driver: typeof pg, client: pg.ClientBase, text: string, onRow: (row: Buffer) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const query = new driver.Query({ text }, (error) => (error ? reject(error) : resolve()));
    const handleCopyData = ({ chunk }: { readonly chunk: Buffer }): void => onRow(chunk);
    // The client of a wrapper can return a promise.
    Promise.resolve(client.query(Object.assign(query, { handleCopyData }))).catch(reject);
  });
}

/** The JSON in the column `result` of the only row. */
export function resultOf<Result>([row]: readonly Row[]): Result {
  return JSON.parse(row?.result ?? 'null');
}

/** The SQLSTATE of an error of the server. */
export function stateOf(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('severity' in error && 'code' in error)) return undefined;
  return String(error.code);
}
