/**
 * After a switchover, a connection can stay on the old primary, which may even take writes. Only a new connection
 * follows the address, and a pool with default options never replaces a connection that is in use.
 */
import type pg from 'pg';
import { systemClock } from '../../../platform/index.js';
import { connectWithin } from '../pool.js';

const GENERATION_MS = 60_000;

/** All clients of a pool expire together. Otherwise the writes would alternate between both servers. */
class Generations {
  #beganMs = systemClock.now();
  /** When the generation of each known client began. */
  readonly #clients = new WeakMap<pg.PoolClient, number>();
  /** So many unknown clients may be old. They were there before the destination, or a wrapper hides them. */
  #unknown = 0;

  constructor(private readonly pool: pg.Pool) {
    // The type `PostgresPool` does not promise events.
    pool.on?.('connect', (client) => this.#clients.set(client, this.#beganMs));
  }

  async connect(timeoutMs: number): Promise<pg.PoolClient> {
    if (systemClock.now() - this.#beganMs >= GENERATION_MS) {
      this.#beganMs = systemClock.now();
      this.#unknown = Math.max(1, this.pool.totalCount);
    }
    for (;;) {
      const client = await connectWithin(this.pool, timeoutMs);
      if (!this.#clients.has(client)) this.#takeUnknown(client);
      if (this.#clients.get(client) === this.#beganMs) return client;
      // This ends the loop even if a wrapper does not close the client.
      this.#clients.delete(client);
      client.release(true);
    }
  }

  #takeUnknown(client: pg.PoolClient): void {
    if (this.#unknown > 0) this.#unknown--;
    else this.#clients.set(client, this.#beganMs);
  }
}

/** All destinations of a pool share its generations. */
const byPool = new WeakMap<pg.Pool, Generations>();

/** Takes a client from the pool, and closes the old clients that it meets. A shared pool can have many of them. */
export function youngClientOf(pool: pg.Pool, timeoutMs: number): Promise<pg.PoolClient> {
  const generations = byPool.get(pool) ?? new Generations(pool);
  byPool.set(pool, generations);
  return generations.connect(timeoutMs);
}
