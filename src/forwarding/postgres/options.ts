/** The arguments of `openPostgresDestination`, and the checks that need no server. */
import type pg from 'pg';
import { checkFunction, checkInteger, IsthmusError, show } from '../../modules/errors.js';
import { checkSchema } from '../../platform/postgres/index.js';

/** A shard of which a destination has a window. */
export interface StoredShard {
  readonly source: string;
  /** The lowest position among the databases that have a window of the shard. */
  readonly position: bigint;
}

/** The functions that a PostgreSQL destination needs from its source. The result of `openKafkaTopic` has them. */
export interface PostgresSource<Item> {
  /** The position of a record in its shard. */
  positionOf(record: Item): number | bigint;
  /** The hash of a record's key: a safe integer of 0 or more, or undefined without a key. Only several pools need it. */
  hashOf?(record: Item): number | undefined;
  /** Names a record in a report, for example by its offset. By default, the report has its position. */
  describe?(record: Item): string;
  /** Gets all shards that have a window, once during the opening. A source can then report the shards that it no longer has. */
  onStored?(shards: readonly StoredShard[]): unknown;
}

/** The options of `openPostgresDestination`. */
export interface PostgresDestinationOptions<Item, Client> {
  /**
   * The name of the copy: 1 to 256 characters. Processes with one name share their progress, and a changed name has none. Topics that
   * fill one table share one name.
   */
  readonly name: string;
  readonly source: PostgresSource<Item>;
  /**
   * Writes one or more new records, in their order, inside the transaction of the windows. A transaction calls it at
   * most once. It can run again after a rollback, so it must have no effect outside `client`. Await each query, let its
   * error through, and do not end the transaction.
   */
  readonly write: (client: Client, records: readonly Item[]) => Promise<unknown>;
  /**
   * Gets a record that PostgreSQL rejects for its data (SQLSTATE classes 22, 23 and 54), under the rules of `write`. The record then
   * counts as stored. Without this function, or if it throws, the record blocks its shard. `error` prints no value of the record. If the
   * server's message could quote a value, `originalMessage` has that text.
   */
  readonly onRejected?:
    | ((
        client: Client,
        record: Item,
        error: Error & { readonly code: string; readonly originalMessage?: string },
      ) => unknown)
    | undefined;
  /**
   * The tables or views that are filled only under this name, written as in SQL: `orders`, `shop.orders` or `"Order"`. If one has rows in a
   * database without progress for `name`, the destination refuses to write, because it would duplicate those rows. Give `[]` if all
   * tables may have other rows. Lost progress then goes unnoticed, and each record is written again.
   */
  readonly startsEmpty: readonly string[];
  /**
   * The most connections of each pool that write at the same time: 1 to 64, default 1. They write different shards, so
   * each shard keeps its order. With more than 1, calls of `write` for one database overlap.
   */
  readonly connections?: number | undefined;
  /** Replaces `source.hashOf`. A record goes to the pool with the index `hash % pools.length`. The function must never change. */
  readonly hashOf?: ((record: Item) => number | undefined) | undefined;
  /** The schema of the table `isthmus_windows`. It must exist. By default, the search path decides. */
  readonly schema?: string | undefined;
  /** The timeout for connecting, a statement, and a call of `write`; default 30,000. The wait for a lock gets a third of it. */
  readonly timeoutMs?: number | undefined;
}

/** The checked options, with their defaults. */
export interface Settings<Item> extends Omit<PostgresDestinationOptions<Item, unknown>, 'startsEmpty'> {
  readonly hashOf: (record: Item) => number | undefined;
  readonly positionOf: (record: Item) => number | bigint;
  /** Undefined if a program has left the option out. Such a program may only continue a copy that has progress. */
  readonly startsEmpty: readonly string[] | undefined;
  readonly connections: number;
  readonly timeoutMs: number;
}

const MAX_POOLS = 1_024;
const MAX_CONNECTIONS = 64;
const MAX_TIMEOUT_MS = 86_400_000;
const NAME = /^[^\0\p{Surrogate}]{1,256}$/u;

/** The messages do not show the values, because a pool or a URL can contain a password. */
export function checkedPools(given: unknown): readonly pg.Pool[] {
  const pools: pg.Pool[] = Array.isArray(given) ? [...given] : [given];
  checkInteger('the number of pools', pools.length, 1, MAX_POOLS);
  for (const [index, pool] of pools.entries()) {
    if (typeof pool?.connect !== 'function' || typeof pool.totalCount !== 'number')
      throw new IsthmusError('invalidArgument', `pool ${index} must be a Pool of the package pg`);
    if (pools.indexOf(pool) < index) throw sameDatabase(index);
  }
  return pools;
}

export function sameDatabase(index: number): IsthmusError {
  return new IsthmusError('invalidArgument', `pool ${index} has the database of an earlier pool: each needs its own`);
}

export function checkedSettings<Item, Client>(
  options: PostgresDestinationOptions<Item, Client>,
  poolCount: number,
): Settings<Item> {
  if (typeof options?.name !== 'string' || !NAME.test(options.name)) {
    const rule = 'must be a text of 1..256 characters, without NUL or a lone surrogate';
    throw new IsthmusError('invalidArgument', `name is ${show(concealed(options?.name))}: ${rule}`);
  }
  const { name, source, write, onRejected, hashOf, schema } = options as PostgresDestinationOptions<Item, unknown>;
  checkFunction('write', concealed(write));
  checkFunction('source.positionOf', concealed(source?.positionOf));
  const optional = {
    onRejected,
    hashOf,
    'source.hashOf': source.hashOf,
    'source.describe': source.describe,
    'source.onStored': source.onStored,
  };
  for (const [option, value] of Object.entries(optional))
    if (value !== undefined) checkFunction(option, concealed(value));
  if (poolCount > 1) checkFunction('with several pools, hashOf or source.hashOf', concealed(hashOf ?? source.hashOf));
  if (schema !== undefined) checkSchema(concealed(schema));
  return {
    name,
    source,
    write,
    onRejected,
    schema,
    hashOf: hashOf ?? ((record) => source.hashOf?.(record)),
    positionOf: (record) => source.positionOf(record),
    startsEmpty: checkedTables(options.startsEmpty),
    connections: checkInteger('connections', concealed(options.connections ?? 1), 1, MAX_CONNECTIONS),
    timeoutMs: checkInteger('timeoutMs', concealed(options.timeoutMs ?? 30_000), 100, MAX_TIMEOUT_MS),
  };
}

function checkedTables(given: unknown): string[] | undefined {
  if (given === undefined || given === null) return undefined;
  const refuse = (name: string, value: unknown, rule: string): never => {
    throw new IsthmusError('invalidArgument', `${name} is ${show(concealed(value))}: ${rule}`);
  };
  if (!Array.isArray(given)) return refuse('startsEmpty', given, 'must be a list of names of tables');
  return Array.from(given, (table, i) =>
    typeof table === 'string' && NAME.test(table) ? table : refuse(`startsEmpty[${i}]`, table, 'must name a table'),
  );
}

/** A pool or a URL in the place of another option would bring its password into the message. */
function concealed(value: unknown): unknown {
  if (typeof value === 'object' && value !== null) return Array.isArray(value) ? '(a list)' : '(an object)';
  return typeof value === 'string' && value.includes('://') ? '(a URL)' : value;
}
