/** Opens one extra connection, to see where the address of a pool leads now. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type pg from 'pg';
import { orAborted, systemClock, withTimeLimit } from '../../platform/index.js';
import {
  type ClientPool,
  clientBeside,
  clientLike,
  close,
  connectionOf,
  connectWithin,
  identify,
  ignoreError,
  loadDriver,
  type Reached,
  showsAddress,
} from './clients.js';

/** This ends a probe through a wrapper that gives one client to several callers. */
const MOST_REQUESTS = 1_000;

/** Returns undefined if no new connection can be opened. `isKnown` tells the connections that were used before. */
export async function probe(
  pool: ClientPool,
  isKnown: (client: pg.PoolClient) => boolean,
  timeoutMs: number,
): Promise<Reached | undefined> {
  try {
    if (showsAddress(pool)) return await probeBeside(clientBeside(await loadDriver(), pool), timeoutMs);
    return await probeThrough(pool, isKnown, timeoutMs);
  } catch {
    return undefined;
  }
}

async function probeBeside(client: pg.Client, timeoutMs: number): Promise<Reached> {
  client.on('error', ignoreError);
  try {
    await withTimeLimit(systemClock, timeoutMs, (signal) => orAborted(client.connect(), signal));
    const reached = await identify(client, timeoutMs);
    client.end().catch(ignoreError);
    return reached;
  } catch (error) {
    // If a password function fails, `pg` leaves the connection open.
    client.connection?.stream.destroy();
    client.end().catch(ignoreError);
    throw error;
  }
}

async function probeThrough(
  pool: ClientPool,
  isKnown: (client: pg.PoolClient) => boolean,
  timeoutMs: number,
): Promise<Reached | undefined> {
  const taken = await takeNew(pool, isKnown, timeoutMs);
  if (taken === undefined) return undefined;
  const { client, isNew } = taken;
  // In the pool, the extra connection would be used next, in place of a session that the host may have set up.
  if (isNew) return identify(client, timeoutMs).finally(() => close(client));
  const extra = clientLike(client);
  if (extra !== undefined) {
    giveBack(client);
    return probeBeside(extra, timeoutMs);
  }
  // Nothing shows the address of this full pool, so only a closed connection makes room. The pool is then no longer full,
  // so it loses no second one if logins fail. Otherwise, writes could go to a former primary, and nothing would report it.
  close(client);
  const next = await takeNew(pool, isKnown, timeoutMs);
  if (next?.isNew !== true) {
    // Another caller has taken the room.
    giveBack(next?.client);
    return undefined;
  }
  const reached = await identify(next.client, timeoutMs).catch((error: unknown) => {
    close(next.client);
    throw error;
  });
  giveBack(next.client);
  return reached;
}

/**
 * A pool opens a connection only if it has no idle one. So this takes the idle connections, each for a few turns of the
 * event loop, and never while it waits for the server. A full pool gives a connection that is not new.
 */
async function takeNew(
  pool: ClientPool,
  isKnown: (client: pg.PoolClient) => boolean,
  timeoutMs: number,
): Promise<{ readonly client: pg.PoolClient; readonly isNew: boolean } | undefined> {
  const before = pool.totalCount;
  const requests: Promise<pg.PoolClient | undefined>[] = [];
  const given: pg.PoolClient[] = [];
  const request = async (): Promise<pg.PoolClient> => {
    const client = await connectWithin(pool, timeoutMs);
    client.on('error', ignoreError);
    given.push(client);
    return client;
  };
  // The second condition serves a wrapper whose count is out of date.
  const mayHaveIdle = (): boolean =>
    requests.length <= before || (given.length === requests.length && given.every(isKnown));
  do {
    requests.push(request().catch(() => undefined));
    await nextTurn();
  } while (pool.totalCount <= before && mayHaveIdle() && requests.length < MOST_REQUESTS);
  const isOpening = pool.totalCount > before;
  const [last, ...earlier] = requests.reverse();
  // This order keeps the most recently used connection first in line.
  for (const other of earlier) void other.then(giveBack).catch(ignoreError);
  const client = await last;
  if (client === undefined) return undefined;
  const connections = given.map(connectionOf);
  const isRepeated = connections.filter((one) => one === connectionOf(client)).length > 1;
  return { client, isNew: !isKnown(client) && !isRepeated && (isOpening || new Set(connections).size > before) };
}

function giveBack(client: pg.PoolClient | undefined): void {
  client?.off('error', ignoreError);
  client?.release();
}
