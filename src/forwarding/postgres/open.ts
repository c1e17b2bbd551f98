/** A `TopicDestination` whose fixed partitions are PostgreSQL databases. */
import { checkInteger } from '../../modules/errors.js';
import { systemClock } from '../../platform/index.js';
import type { PostgresPool } from '../../platform/ports/index.js';
import { literalQuoter, loadDriver } from '../../platform/postgres/index.js';
import type { SpanOffer, TopicDestination } from '../core/index.js';
import { ClientWatch } from './client-watch.js';
import { Database } from './database.js';
import { DestinationStatements } from './destination-statements.js';
import { checkedPools, checkedSettings, type PostgresDestinationOptions } from './options.js';
import { prepare } from './prepare.js';
import { ShardLanes } from './shard-lanes.js';
import { Writer } from './writer.js';

/**
 * Opens your own tables, in one database or several, as the destination of `forwardTopic`. The effects of `write` commit once for each
 * record. Creates the table `isthmus_windows` if it is missing. Rejects with `invalidArgument` for an invalid option, with
 * `invalidState` if the number or order of the pools has changed, the progress or the rows are lost, or a table is unlogged, and with `invalidOperation`
 * if a database cannot be used.
 *
 * @param pools - One `Pool` of `pg` for each database, at most 1,024. The destination never ends a pool.
 *
 * @example
 * ```ts
 * type Line = { id: number; text: string };
 * function open(pool: PostgresPool<{ query(text: string, values: unknown[]): Promise<unknown> }>) {
 *   return openPostgresDestination(pool, {
 *     name: 'lines',
 *     startsEmpty: ['lines'],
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
  const sql = new DestinationStatements(settings, literalQuoter(await loadDriver()));
  // Without a listener, an idle connection that breaks would end the process. The pool replaces that connection.
  // A wrapper may have no events.
  for (const pool of list) if (pool.listenerCount?.('error') === 0) pool.on('error', () => undefined);
  const { stored, tables } = await prepare(list, sql, settings);
  await settings.source.onStored?.(stored);
  const watch = new ClientWatch();
  const databases = list.map((pool, index) => {
    const database = new Database(pool, { index, count }, sql, settings, tables[index], watch);
    const writer = new Writer(database, settings, systemClock);
    return new ShardLanes<Item>(settings.connections, (offers, lane) => writer.store(offers, lane));
  });
  return {
    hashOf: settings.hashOf,
    positionOf: settings.positionOf,
    layout: async () => ({ partitions: count }),
    storeSpans: async (segmentId, offers) => {
      const database = databases[checkInteger('segmentId', segmentId, 0, count - 1)] as ShardLanes<Item>;
      const lists = offers.map(withList);
      const answers = await database.store(lists);
      // A destination reaches `onError` only through a failed call. The retry finds that all records are stored.
      const report = lists.some(({ records }) => records.length > 0) ? watch.take() : undefined;
      if (report !== undefined) throw report;
      return answers;
    },
  };
}

/** A reader can give its records as any iterable. */
function withList<Item>(offer: SpanOffer<Item>): SpanOffer<Item> {
  return Array.isArray(offer.records) ? offer : { ...offer, records: [...offer.records] };
}
