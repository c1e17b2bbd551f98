/** A connection that is borrowed from the host's pool. Each use has a timeout, because the pool may have none. */
import type pg from 'pg';
import { after, systemClock } from '../../platform/index.js';
import { AS_TEXT, type Primary, primaryOf } from '../../platform/postgres/index.js';
import { Disconnected, serverErrorOf, Timeout, textOf } from './failures.js';
import { withGuardedClient } from './guarded-client.js';

/** The server's timeout comes first by so much, because it names the cause and keeps the connection. */
const GRACE_MS = 1_000;

export class BorrowedConnection {
  /** Why the connection has ended. */
  #failure: Error | undefined;
  #isDiscarded = false;
  readonly #onError = (cause: Error): void => {
    this.#failure ??= new Disconnected(textOf(cause), { cause });
  };

  private constructor(
    private readonly client: pg.PoolClient,
    private readonly primary: Primary,
    private readonly timeoutMs: number,
  ) {
    client.on('error', this.#onError);
  }

  static async borrow(pool: pg.Pool, timeoutMs: number): Promise<BorrowedConnection> {
    const primary = primaryOf(pool);
    try {
      return new BorrowedConnection(await primary.borrow(timeoutMs), primary, timeoutMs);
    } catch (cause) {
      throw new Disconnected(`cannot connect to PostgreSQL: ${textOf(cause)}`, { cause });
    }
  }

  /** Runs one or more statements in one round trip, and returns the rows of the last. */
  async query<Row>(text: string): Promise<Row[]> {
    return (await this.#send(text)).at(-1)?.rows ?? [];
  }

  /** Like `query`, but returns the rows of all statements. */
  async queryAll<Row>(text: string): Promise<Row[]> {
    return (await this.#send(text)).flatMap(({ rows }) => rows);
  }

  /** Calls `write` or `onRejected` inside the open transaction. */
  lend(name: string, work: (client: pg.PoolClient) => unknown): Promise<number> {
    return this.#limited(name, () => withGuardedClient(this.client, name, work));
  }

  /** Returns false if the rollback has failed. The connection is then closed. */
  async rollBack(): Promise<boolean> {
    await this.query('ROLLBACK').catch((error: Error) => this.#close(error));
    return this.#failure === undefined;
  }

  /** Lets `release` close the connection. */
  discard(): void {
    this.#isDiscarded = true;
  }

  /** Lets `release` close the connection, but only if a new connection can take its place. */
  async discardIfReplaceable(): Promise<void> {
    if (await this.primary.canReconnect(this.timeoutMs)) this.discard();
  }

  /** Call it after the end of the transaction. */
  release(): void {
    this.client.release(this.#isDiscarded || this.#failure !== undefined);
    this.client.off('error', this.#onError);
  }

  async #send(text: string): Promise<pg.QueryResult[]> {
    return [await this.#limited('PostgreSQL', () => this.client.query({ text, types: AS_TEXT }))].flat();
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
      // On a broken connection, the errors of `pg` look like exceptions of the host's code.
      const fail = (error: unknown): void => reject(serverErrorOf(error) ? error : (this.#failure ?? error));
      working.finally(cancel).then(resolve, fail);
    });
  }

  #close(reason: Error): void {
    this.#failure ??= reason;
    // In its pipeline mode, `pg` keeps a released connection open until each query has a response.
    this.client.connection?.stream.destroy();
  }
}
