/** A connection that is borrowed from the host's pool. Each use has a timeout, because the pool may have none. */
import type pg from 'pg';
import { IsthmusError } from '../../../modules/errors.js';
import { after, systemClock } from '../../../platform/index.js';
import { connectWithin } from '../pool.js';
import { Timeout, textOf } from './failures.js';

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

  /**
   * Calls a function of the host with a client that works only during the call. If one branch of a `Promise.all` fails, the other
   * branches go on. Their queries would otherwise run after the rollback, and commit without a window.
   */
  async lend(name: string, work: (client: pg.PoolClient) => unknown): Promise<void> {
    const broken = (rule: string): Error => new IsthmusError('invalidOperation', `${name} ${rule}`);
    let isOver = false;
    let running = 0;
    const onSettled = (): number => running--;
    const query = (...given: unknown[]): unknown => {
      if (isOver) return Promise.reject(broken('has ended, so its client takes no more queries'));
      const result = Reflect.apply(this.client.query, this.client, given);
      if (typeof result?.then === 'function') {
        running++;
        result.then(onSettled, onSettled);
      }
      return result;
    };
    const release = (): never => {
      throw broken('must not release its client');
    };
    const lent = new Proxy(this.client, {
      get: (client, key) => (key === 'query' ? query : key === 'release' ? release : Reflect.get(client, key)),
    });
    try {
      await this.#limited(name, async () => work(lent));
    } finally {
      isOver = true;
    }
    if (running > 0) throw broken('must await each of its queries');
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
