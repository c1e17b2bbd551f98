/** A connection that is borrowed from the host's pool. Each use has a timeout, because the pool may have none. */
import type pg from 'pg';
import { after, systemClock } from '../../../platform/index.js';
import { connectWithin } from '../pool.js';
import { Timeout, textOf } from './failures.js';
import { withGuardedClient } from './guarded-client.js';

/** The server's timeout comes first by so much, because it names the cause and keeps the connection. */
const GRACE_MS = 1_000;
/** The host may have changed the parsers of `pg`, so all columns are read as text. */
const AS_TEXT = { getTypeParser: () => String } as pg.CustomTypesConfig;

export class Connection {
  /** Why the connection has ended. */
  #failure: Error | undefined;
  readonly #onError = (error: Error): void => {
    this.#failure ??= error;
  };

  private constructor(
    private readonly client: pg.PoolClient,
    private readonly timeoutMs: number,
  ) {
    client.on('error', this.#onError);
  }

  static async borrow(pool: pg.Pool, timeoutMs: number): Promise<Connection> {
    try {
      return new Connection(await connectWithin(pool, timeoutMs), timeoutMs);
    } catch (cause) {
      throw new Error(`cannot connect to PostgreSQL: ${textOf(cause)}`, { cause });
    }
  }

  /** Runs one or more statements in one round trip, and returns the rows of the last. */
  async query<Row>(text: string): Promise<Row[]> {
    const results = await this.#limited('PostgreSQL', () => this.client.query({ text, types: AS_TEXT }));
    return [results].flat().at(-1)?.rows ?? [];
  }

  /** Calls `write` or `onRejected` inside the open transaction. */
  lend(name: string, work: (client: pg.PoolClient) => unknown): Promise<void> {
    return this.#limited(name, () => withGuardedClient(this.client, name, work));
  }

  /** Returns false if the rollback has failed. The connection is then closed. */
  async rollBack(): Promise<boolean> {
    await this.query('ROLLBACK').catch((error: Error) => this.#close(error));
    return this.#failure === undefined;
  }

  /** Call it after the end of the transaction. */
  release(): void {
    this.client.release(this.#failure !== undefined);
    this.client.off('error', this.#onError);
  }

  #limited<Result>(name: string, work: () => Promise<Result>): Promise<Result> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      const working = work();
      const cancel = after(systemClock, this.timeoutMs + GRACE_MS, () => {
        const timeout = new Timeout(`${name} has not responded within timeoutMs (${this.timeoutMs} ms)`);
        this.#close(timeout);
        reject(timeout);
      });
      working.finally(cancel).then(resolve, reject);
    });
  }

  #close(reason: Error): void {
    this.#onError(reason);
    // In its pipeline mode, `pg` keeps a released connection open until each query has a response.
    this.client.connection?.stream.destroy();
  }
}
