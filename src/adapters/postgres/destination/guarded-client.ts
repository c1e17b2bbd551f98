/** Keeps the host's queries inside the transaction. A query outside would commit without a window, and again with each retry. */
import type pg from 'pg';
import { IsthmusError } from '../../../modules/errors.js';
import { isOfGuard, KEEP_TRANSACTION } from './failures.js';

const NO_TRANSACTION = 'I';

/**
 * Calls a function of the host with a client that works only during the call. Even correct code needs that: if one branch of a
 * `Promise.all` fails, the other branches go on after the rollback.
 */
export async function withGuardedClient(
  client: pg.PoolClient,
  name: string,
  work: (client: pg.PoolClient) => unknown,
): Promise<void> {
  const broken = (rule: string): Error => new IsthmusError('invalidOperation', `${name} ${rule}`);
  let isOver = false;
  // `pg` rejects a query before it learns the new status of the transaction.
  let hasTriedCommit = false;
  let running = 0;
  const hasEndedTransaction = (): boolean => hasTriedCommit || client.getTransactionStatus?.() === NO_TRANSACTION;
  const onFailure = (error: unknown): void => {
    running--;
    hasTriedCommit ||= isOfGuard(error);
  };
  const query = (...given: unknown[]): unknown => {
    if (isOver) return Promise.reject(broken('has ended, so its client takes no more queries'));
    if (hasEndedTransaction()) return Promise.reject(broken(KEEP_TRANSACTION));
    const result = Reflect.apply(client.query, client, given);
    if (typeof result?.then === 'function') {
      running++;
      result.then(() => running--, onFailure);
    }
    return result;
  };
  const release = (): never => {
    throw broken('must not release its client');
  };
  const replaced = new Map<PropertyKey, unknown>(Object.entries({ query, release }));
  try {
    await work(new Proxy(client, { get: (_, key) => replaced.get(key) ?? Reflect.get(client, key) }));
  } catch (error) {
    // A query builder would report only that its own rollback has failed.
    throw hasEndedTransaction() ? broken(KEEP_TRANSACTION) : error;
  } finally {
    isOver = true;
  }
  if (running > 0) throw broken('must await each of its queries');
}
