/** The arguments of `openPostgresDestination`, and the checks that need no server. */
import type pg from 'pg';
import { checkInteger, IsthmusError, show } from '../../../modules/errors.js';
import { checkSchema } from '../statements.js';

/** A `Pool` of the package `pg`. `Client` is its `PoolClient`. */
export interface PostgresPool<Client> {
  readonly totalCount: number;
  connect(): Promise<Client>;
  /** It is never called. TypeScript infers `Client` only if both overloads of `pg` are here. */
  connect(callback: never): void;
}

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
  /** The name of the copy: 1 to 256 characters. Processes with one name share their progress. A new name copies everything again. */
  readonly name: string;
  readonly source: PostgresSource<Item>;
  /**
   * Writes one or more new records, in their order, inside the transaction of the windows. It can run again after a rollback, so it
   * must have no effect outside `client`. Await each query, let its error through, and do not end the transaction.
   */
  readonly write: (client: Client, records: readonly Item[]) => Promise<unknown>;
  /**
   * Gets a record that PostgreSQL rejects for its data (SQLSTATE classes 22, 23 and 54), under the rules of `write`. The record then
   * counts as stored. Without this function, or if it throws, the record blocks its shard.
   */
  readonly onRejected?:
    | ((client: Client, record: Item, error: Error & { readonly code: string }) => unknown)
    | undefined;
  /** Replaces `source.hashOf`. A record goes to the pool with the index `hash % pools.length`. The function must never change. */
  readonly hashOf?: ((record: Item) => number | undefined) | undefined;
  /** The schema of the table `isthmus_windows`. It must exist. By default, the search path decides. */
  readonly schema?: string | undefined;
  /** The timeout for connecting, a statement, and a call of `write`; default 30,000. The wait for a lock gets a third of it. */
  readonly timeoutMs?: number | undefined;
}

/** The checked options, with their defaults. */
export interface Settings<Item> extends PostgresDestinationOptions<Item, unknown> {
  readonly hashOf: (record: Item) => number | undefined;
  readonly positionOf: (record: Item) => number | bigint;
  readonly timeoutMs: number;
}

const MAX_POOLS = 1_024;
const MAX_TIMEOUT_MS = 86_400_000;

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
  if (typeof options?.name !== 'string' || !/^[^\0\p{Surrogate}]{1,256}$/u.test(options.name)) {
    const rule = 'must be a text of 1..256 characters, without NUL or a lone surrogate';
    throw new IsthmusError('invalidArgument', `name is ${show(options?.name)}: ${rule}`);
  }
  const { name, source, write, onRejected, hashOf, schema } = options as PostgresDestinationOptions<Item, unknown>;
  checkFunction('write', write);
  checkFunction('source.positionOf', source?.positionOf);
  const optional = {
    onRejected,
    hashOf,
    'source.hashOf': source.hashOf,
    'source.describe': source.describe,
    'source.onStored': source.onStored,
  };
  for (const [option, value] of Object.entries(optional)) if (value !== undefined) checkFunction(option, value);
  if (poolCount > 1) checkFunction('with several pools, hashOf or source.hashOf', hashOf ?? source.hashOf);
  if (schema !== undefined) checkSchema(schema);
  return {
    name,
    source,
    write,
    onRejected,
    schema,
    hashOf: hashOf ?? ((record) => source.hashOf?.(record)),
    positionOf: (record) => source.positionOf(record),
    timeoutMs: checkInteger('timeoutMs', options.timeoutMs ?? 30_000, 100, MAX_TIMEOUT_MS),
  };
}

function checkFunction(name: string, value: unknown): void {
  if (typeof value !== 'function')
    throw new IsthmusError('invalidArgument', `${name} is ${show(value)}: must be a function`);
}
