/**
 * After a switchover, a connection can stay on the old primary, which may even take writes. Only a new connection
 * follows the address, and a pool with default options never replaces a connection that is in use.
 */
import type pg from 'pg';
import { systemClock } from '../../../platform/index.js';
import { connectWithin } from '../pool.js';

const MAX_AGE_MS = 60_000;

/** When each client has connected, and since when each pool is watched. All destinations share these times. */
const sinceMs = new WeakMap<pg.Pool | pg.PoolClient, number>();

/** Takes a client from the pool, and closes the old clients that it meets. A shared pool can have many of them. */
export async function youngClientOf(pool: pg.Pool, timeoutMs: number): Promise<pg.PoolClient> {
  const watchedMs = sinceMs.get(pool) ?? watch(pool);
  for (let candidates = pool.totalCount; ; candidates--) {
    const client = await connectWithin(pool, timeoutMs);
    const ageMs = systemClock.now() - (sinceMs.get(client) ?? watchedMs);
    if (ageMs < MAX_AGE_MS || candidates === 0) return client;
    client.release(true);
  }
}

function watch(pool: pg.Pool): number {
  const nowMs = systemClock.now();
  sinceMs.set(pool, nowMs);
  pool.on('connect', (client) => sinceMs.set(client, systemClock.now()));
  return nowMs;
}
