/** A `TopicDestination` whose fixed partitions are PostgreSQL databases. */
import { checkInteger } from '../../../modules/errors.js';
import type { TopicDestination } from '../../../modules/forwarding/index.js';
import { loadDriver } from '../pool.js';
import { Database } from './database.js';
import { checkedPools, checkedSettings, type PostgresDestinationOptions, type PostgresPool } from './options.js';
import { prepare } from './prepare.js';
import { Statements } from './statements.js';

/**
 * Opens your own tables, in one database or several, as the destination of `forwardTopic`. The effects of `write` commit once for each
 * record. Creates the table `isthmus_windows` if it is missing. Rejects with `invalidArgument` for an invalid option, with
 * `invalidState` if the number or order of the pools has changed, and with `invalidOperation` if a database cannot be used.
 *
 * @param pools - One `Pool` of `pg` for each database, at most 1,024. The destination uses one connection of each, and never ends a pool.
 *
 * @example
 * ```ts
 * type Line = { id: number; text: string };
 * function open(pool: PostgresPool<{ query(text: string, values: unknown[]): Promise<unknown> }>) {
 *   return openPostgresDestination(pool, {
 *     name: 'lines',
 *     source: { positionOf: (line: Line) => line.id },
 *     write: (client, lines) => client.query('insert into lines select unnest($1::text[])', [lines.map(({ text }) => text)]),
 *   });
 * }
 * ```
 */
export async function openPostgresDestination<Item, Client>(
  pools: PostgresPool<Client> | readonly PostgresPool<Client>[],
  options: PostgresDestinationOptions<Item, Client>,
): Promise<TopicDestination<Item>> {
  const list = checkedPools(pools);
  const count = list.length;
  const settings = checkedSettings(options, count);
  const sql = new Statements(settings, (await loadDriver()).escapeLiteral);
  // Without a listener, an idle connection that breaks would end the process. The pool replaces that connection.
  for (const pool of list) if (pool.listenerCount('error') === 0) pool.on('error', () => undefined);
  const stored = await prepare(list, sql, settings.timeoutMs);
  await settings.source.onStored?.(stored);
  const databases = list.map((pool, index) => new Database(pool, { index, count }, sql, settings));
  return {
    hashOf: settings.hashOf,
    positionOf: settings.positionOf,
    layout: async () => ({ partitions: count }),
    storeSpans: async (segmentId, offers, sources) => {
      const database = databases[checkInteger('segmentId', segmentId, 0, count - 1)] as Database<Item>;
      return database.store({ offers, sources });
    },
  };
}
