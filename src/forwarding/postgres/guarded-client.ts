/** Keeps the host's queries inside the transaction. A query outside would commit without a window, and again with each retry. */
import type pg from 'pg';
import { IsthmusError } from '../../modules/errors.js';
import { isOfGuard, KEEP_TRANSACTION } from './failures.js';

const NO_TRANSACTION = 'I';

type Callback = (error: unknown, result?: unknown) => void;

/** The first argument of `query`. A stream or a cursor has `handleError`. */
interface QueryObject {
  readonly callback?: Callback;
  handleError?(error: Error, connection: unknown): void;
}

/**
 * Calls a function of the host with a client that works only during the call. Even correct code needs that: if one branch of a
 * `Promise.all` fails, the other branches go on after the rollback. Returns the number of its queries.
 */
export async function withGuardedClient(
  client: pg.PoolClient,
  name: string,
  work: (client: pg.PoolClient) => unknown,
): Promise<number> {
  const broken = (rule: string): Error => new IsthmusError('invalidOperation', `${name} ${rule}`);
  let isOver = false;
  // `pg` rejects a query before it learns the new status of the transaction.
  let hasTriedCommit = false;
  let running = 0;
  let sent = 0;
  // Older versions of `pg` have no `getTransactionStatus`.
  let status: string | undefined;
  const onReady = (message: { readonly status?: string } | undefined): void => {
    status = message?.status;
  };
  const hasEndedTransaction = (): boolean =>
    hasTriedCommit || (client.getTransactionStatus?.() ?? status) === NO_TRANSACTION;
  const takeOutcome = (error: unknown): void => {
    hasTriedCommit ||= isOfGuard(error);
  };
  const onSettled = (error: unknown): void => {
    running--;
    takeOutcome(error);
  };
  const watched =
    (callback: Callback): Callback =>
    (error, result) => {
      takeOutcome(error);
      callback(error, result);
    };
  const query = (...given: unknown[]): unknown => {
    if (isOver) return refuse(client, given, broken('has ended, so its client takes no more queries'));
    if (hasEndedTransaction()) return refuse(client, given, broken(KEEP_TRANSACTION));
    sent++;
    const passed = given.map((value) => (isCallback(value) ? watched(value) : value));
    const result = Reflect.apply(client.query, client, passed);
    if (typeof result?.then === 'function') {
      running++;
      result.then(() => onSettled(undefined), onSettled);
    }
    return result;
  };
  // Kysely and Prisma release a client after each use.
  const release = (): void => undefined;
  const replaced = new Map<PropertyKey, unknown>(Object.entries({ query, release }));
  client.connection?.prependListener('readyForQuery', onReady);
  try {
    await work(new Proxy(client, { get: (_, key) => replaced.get(key) ?? Reflect.get(client, key) }));
  } catch (error) {
    // A query builder would report only that its own rollback has failed.
    throw hasEndedTransaction() ? broken(KEEP_TRANSACTION) : error;
  } finally {
    isOver = true;
    client.connection?.off('readyForQuery', onReady);
  }
  if (running > 0) throw broken('must await each of its queries');
  return sent;
}

const isCallback = (value: unknown): value is Callback => typeof value === 'function';

/** Fails a query in the way that its caller expects. Knex passes a callback, and would not handle a rejection. */
function refuse(client: pg.PoolClient, given: readonly unknown[], error: Error): unknown {
  const query = given[0] as QueryObject | undefined;
  const callback = given.find(isCallback);
  if (query?.handleError !== undefined) {
    process.nextTick(() => (callback ? callback(error) : query.handleError?.(error, client.connection)));
    return query;
  }
  const notify = callback ?? query?.callback;
  if (notify !== undefined) return process.nextTick(notify, error);
  return Promise.reject(error);
}
