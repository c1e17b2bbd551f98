/** What the storage and the destination need from a client of a pool, before their first statement on it. */
import { EventEmitter, once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type pg from 'pg';
import { IsthmusError } from '../../modules/errors.js';
import { after, orAborted, systemClock, withTimeLimit } from '../../platform/index.js';

/** A pool of `pg`, or a wrapper, which may have only the first two members. */
export interface ClientPool {
  readonly totalCount: number;
  connect(): Promise<pg.PoolClient>;
  readonly options?: pg.PoolConfig | undefined;
  readonly Client?: unknown;
}

/** The answer of the server that a connection has reached. */
export interface Reached {
  readonly server: string;
  readonly isStandby: boolean;
}

/** An expression that makes the commit wait for the disk, and keeps a stricter setting. */
export const DURABLE = `CASE WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'on', true) END`;

/** The host may have changed the parsers of `pg`, so all columns are read as text. */
export const AS_TEXT = { getTypeParser: () => String } as pg.CustomTypesConfig;

/** A promoted replica has the system identifier of its primary, but its own start time. */
const SERVER = `SELECT extract(epoch FROM pg_postmaster_start_time())::numeric::text AS server,
  pg_is_in_recovery()::text AS standby`;
/** The SQLSTATE classes of a missing privilege, function or feature. */
const WILL_NOT_TELL = /^(42|0A)...$/;

export async function loadDriver(): Promise<typeof pg> {
  const { default: driver } = await import('pg').catch((cause: unknown) => {
    throw new IsthmusError('invalidOperation', 'the package pg cannot be loaded: run `npm install pg`', { cause });
  });
  return driver;
}

/** Only `pg` 8.11 and later export this function on its own. */
export function literalQuoter(driver: typeof pg): (text: string) => string {
  return driver.Client.prototype.escapeLiteral;
}

export function connectWithin(pool: ClientPool, timeoutMs: number): Promise<pg.PoolClient> {
  const connecting = pool.connect();
  return withTimeLimit(systemClock, timeoutMs, (signal) =>
    orAborted(connecting, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
      connecting.then((late) => late.release()).catch(() => undefined);
      throw new Error(`\`pool\` has given no connection within ${timeoutMs} ms`);
    }),
  );
}

/** Rejects with `message` if a call has no result within the timeout. The call itself goes on, so close its connection. */
export function orTimedOut<Result>(call: Promise<Result>, timeoutMs: number, message: string): Promise<Result> {
  return new Promise((resolve, reject) => {
    const cancel = after(systemClock, timeoutMs, () => reject(new Error(message)));
    call.finally(cancel).then(resolve, reject);
  });
}

/** False for a wrapper that hides the options of its pool. A client from other options could reach any server. */
export function showsAddress({ options, Client }: ClientPool): boolean {
  if (!options) return false;
  return (Client ?? options.connectionString ?? options.host ?? options.stream) !== undefined;
}

/** Creates a client with the options of the pool, which does not count toward its `max`. */
export function clientBeside(driver: typeof pg, pool: ClientPool, limits?: pg.ClientConfig): pg.Client {
  const { options } = pool;
  const Client = (options?.Client ?? pool.Client ?? driver.Client) as typeof pg.Client;
  // The password is not enumerable.
  return new Client({ ...options, password: options?.password, ...limits });
}

/**
 * Creates a client with the address and the login of a connected client. Returns undefined if a wrapper hides them, or if
 * the connection runs through a `stream` of the host, which its address does not describe.
 */
export function clientLike(client: pg.PoolClient): pg.Client | undefined {
  const parameters: pg.ClientConfig | undefined = Reflect.get(client, 'connectionParameters');
  if (!(client instanceof EventEmitter) || parameters === undefined) return undefined;
  const isLocalSocket = parameters.host?.startsWith('/') === true;
  if (!isLocalSocket && Reflect.get(client.connection?.stream ?? {}, 'remotePort') !== parameters.port)
    return undefined;
  const Client = client.constructor as typeof pg.Client;
  // The password is not enumerable.
  return new Client({ ...parameters, password: parameters.password });
}

/** The same object for each use of one connection, also if a wrapper makes a new client each time. */
export function connectionOf(client: pg.PoolClient): object {
  return client.connection ?? client;
}

/** Waits for the host's set-up of the session, and asks which server answers. After a failure, close the client. */
export function identify(client: pg.ClientBase, timeoutMs: number): Promise<Reached> {
  const broken = new AbortController();
  const onError = (error: unknown): void => broken.abort(error);
  client.on('error', onError);
  const ask = async (signal: AbortSignal): Promise<Reached> => {
    await awaitSetUp(client, signal).catch((error: unknown) => {
      if (broken.signal.aborted) throw error;
      throw new Error(`the statements of the pool's \`connect\` event have not finished within ${timeoutMs} ms`);
    });
    return orAborted(askServer(client), signal).catch((error: unknown) => {
      if (broken.signal.aborted || !signal.aborted) throw error;
      throw new Error(`PostgreSQL has not responded within the timeout of ${timeoutMs} ms`);
    });
  };
  return withTimeLimit(systemClock, timeoutMs, ask, broken.signal).finally(() => client.off('error', onError));
}

/**
 * A pool does not await the listeners of its event `connect`, so their later statements would run inside our
 * transaction, and a rollback would undo them. A listener sends its next statement within one turn of the event loop.
 * This waits for no timer, because the tests of a host may have stopped the timers.
 */
async function awaitSetUp(client: pg.ClientBase, signal: AbortSignal): Promise<void> {
  // In a copy of a client's fields, the flag never changes.
  const isBusy = (): boolean => client instanceof EventEmitter && Reflect.get(client, 'readyForQuery') === false;
  await nextTurn();
  while (isBusy()) {
    await once(client, 'drain', { signal }).catch(() => Promise.reject(signal.reason));
    await nextTurn();
  }
}

async function askServer(client: pg.ClientBase): Promise<Reached> {
  try {
    const [row] = (await client.query<{ server?: string; standby?: string }>({ text: SERVER, types: AS_TEXT })).rows;
    return { server: row?.server ?? '', isStandby: row?.standby === 'true' };
  } catch (error) {
    // Such servers all look alike, so no connection to them is ever replaced.
    if (WILL_NOT_TELL.test((error as { code?: string }).code ?? '')) return { server: '', isStandby: false };
    throw error;
  }
}

/** Without a listener, a borrowed connection that breaks would end the process. Its next statement fails anyway. */
export function ignoreError(): void {}

/** Closes a borrowed connection, also if a statement on it hangs. */
export function close(client: pg.PoolClient): void {
  client.release(true);
  // In its pipeline mode, `pg` keeps a released connection open until each query has a response.
  if (Reflect.get(client, 'readyForQuery') === false) client.connection?.stream.destroy();
}
