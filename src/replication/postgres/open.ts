/** Opens the store in a schema of PostgreSQL. */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import type pg from 'pg';
import { checkFunction, checkObject, isRecord, refuseArgument } from '../../modules/errors.js';
import type { PostgresPool } from '../../platform/ports/index.js';
import { type ClientPool, checkSchema, literalQuoter, loadDriver } from '../../platform/postgres/index.js';
import type { MessageHashes } from '../index.js';
import { checkFields, checkStoreOptions, checkText, type Database, storeOn } from '../ready-store/index.js';
import { PoolConnections, queryOn } from './connections.js';
import { copiesHookOf, type OnCopies } from './copies-hook.js';
import { databaseOf, type Parts } from './database.js';
import { listen } from './listener.js';
import { channelOf, prepareSchema } from './schema.js';
import { takeShare } from './share.js';
import { appendWaiting } from './statements.js';
import type { PostgresAppendOptions, PostgresClient, PostgresStore, PostgresStoreOptions } from './types.js';

/**
 * Opens the store in a schema of the database to which the pool leads, and creates it if necessary. The pool stays yours. Any number of
 * processes can use one store, and those that run `replicateCluster` share its topics. Rejects with `invalidState`, and changes nothing, for a
 * standby, a missing privilege, a later version, or a schema with other tables of the same names.
 *
 * @example
 * ```ts
 * async function write(pool: PostgresPool<PostgresClient>): Promise<void> {
 *   const store = await openPostgresStore(pool);
 *   await store.append('orders', [Buffer.from('order 1')]);
 *   await store.close();
 * }
 * ```
 */
export async function openPostgresStore<Message extends MessageHashes = MessageHashes, Client = PostgresClient>(
  given: PostgresPool<Client>,
  options: PostgresStoreOptions<Message, NoInfer<Client>> = {},
): Promise<PostgresStore<Message>> {
  const pool = given as ClientPool;
  if (!isRecord(pool) || typeof pool.connect !== 'function' || typeof pool.totalCount !== 'number') {
    // The value can have a password.
    refuseArgument('the type of the pool', typeof pool, 'a Pool of the package pg, and not a Client or a URL');
  }
  const timeoutMs = checkStoreOptions(options, ['schema', 'node', 'onCopies']);
  const { schema = 'isthmus', node = `${hostname()}:${process.pid}`, onCopies } = options;
  checkSchema(schema);
  checkText('options.node', node);
  if (onCopies !== undefined) checkFunction('options.onCopies', onCopies);

  const driver = await loadDriver();
  const connections = new PoolConnections(driver, pool, timeoutMs);
  const defaults = await prepareSchema(connections, schema);
  const hasOnCopies = onCopies !== undefined;
  const place = { schema: `"${schema}"`, sender: randomUUID(), hasOnCopies, literal: literalQuoter(driver) };
  if (hasOnCopies) await connections.script(`UPDATE ${place.schema}.ready_store SET needs_on_copies = true`);
  const copiesHook = onCopies && copiesHookOf(connections, onCopies as OnCopies);
  const parts: Parts = { connections, defaults, place, copiesHook };

  /** The functions that end the listeners and the leases of this store. */
  const ends = new Set<() => Promise<void>>();
  function untilClose(end: () => Promise<void>): () => Promise<void> {
    ends.add(end);
    return () => end().finally(() => ends.delete(end));
  }
  const database: Database = {
    ...databaseOf(parts),
    listen: (onWrite) =>
      untilClose(listen({ driver, pool, channel: channelOf(schema), sender: place.sender, timeoutMs }, onWrite)),
    close: async () => void (await Promise.all(Array.from(ends, (end) => end()))),
  };

  const { store, appendWith } = storeOn(database, options.codec);
  return {
    ...store,
    async append(topic, batches, appendOptions = {}) {
      const client = clientIn(appendOptions);
      if (client === undefined) return store.append(topic, batches);
      return appendWith(topic, batches, (append) => appendWaiting(queryOn(client), place, append));
    },
    share() {
      const lease = takeShare(parts, node);
      return { ...lease, leave: untilClose(lease.leave) };
    },
  };
}

/** After each of these mistakes, the batches would commit without the transaction that the caller means. */
function clientIn(options: PostgresAppendOptions): pg.ClientBase | undefined {
  checkObject('options', options);
  if ('query' in options) refuseArgument('the third argument', 'a client', 'the options, such as { client }');
  checkFields(options, ['client']);
  if (!('client' in options)) return undefined;
  const { client } = options;
  const rule = 'the client of `pg` that has your transaction';
  if (typeof client?.query !== 'function') refuseArgument('the type of options.client', typeof client, rule);
  if ('totalCount' in client) refuseArgument('options.client', 'a pool', rule);
  return client as pg.ClientBase;
}
