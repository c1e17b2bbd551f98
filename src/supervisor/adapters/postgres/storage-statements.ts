/** The SQL of the storage, for one schema. */
import { DURABLE } from '../../../platform/postgres/index.js';
import type { ReadLimits, StorageChange } from '../../ports/index.js';

/** One statement inserts entries of about this many bytes. A larger change takes several. */
const STATEMENT_BYTES = 16 * 1024 * 1024;

interface Statement {
  readonly text: string;
  readonly values: unknown[];
}

export class StorageStatements {
  readonly find: string;
  /**
   * Settings for one transaction, because a pooler refuses them for a connection. With the time limit, the server cancels a
   * statement that the client no longer waits for. The planner must use the primary keys even if its statistics are those of an
   * empty table; otherwise, each read would sort a whole backlog.
   */
  private readonly settings: string;
  private readonly records: string;
  private readonly entries: string;

  /** `schema` must consist of letters, digits and underscores. `literal` quotes a text. */
  constructor(
    private readonly schema: string,
    private readonly timeoutMs: number,
    private readonly literal: (text: string) => string,
  ) {
    this.records = `"${schema}".records`;
    this.entries = `"${schema}".entries`;
    this.find = `SELECT to_regnamespace('"${schema}"') IS NOT NULL AS schema,
      to_regclass('${this.entries}') IS NOT NULL AS tables`;
    this.settings = `SET LOCAL statement_timeout = ${timeoutMs};
      SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off`;
  }

  /** The statements of one text are one transaction, and take one round trip. They cannot have parameters. */
  get(keys: readonly string[]): string {
    return `${this.settings}; ${this.select(keys)}`;
  }

  /** Stops after the first entry that exceeds the limit on bytes. `octet_length` does not load an entry. */
  read(log: string, from: number, { maxEntries, maxBytes }: ReadLimits): string {
    const [first, count, size] = [from, maxEntries, maxBytes].map((number) => this.literal(String(number)));
    return `${this.settings}; SELECT index, encode(bytes, 'hex') AS bytes FROM (
        SELECT index, bytes, sum(octet_length(bytes)) OVER (ORDER BY index) - octet_length(bytes) AS before FROM (
          SELECT index, bytes FROM ${this.entries} WHERE log = ${this.literal(log)} AND index >= ${first} ORDER BY index LIMIT ${count}
        ) AS page
      ) AS sized WHERE before < ${size} ORDER BY index`;
  }

  /** The lock lets several processes start at once. Entries are stored uncompressed, because producers compress them. */
  create(withSchema: boolean): string {
    return `BEGIN; ${this.settings}; ${this.lock([''], true)};
      ${withSchema ? `CREATE SCHEMA IF NOT EXISTS "${this.schema}";` : ''}
      CREATE TABLE IF NOT EXISTS ${this.records} (key text COLLATE "C" PRIMARY KEY, value text NOT NULL);
      CREATE TABLE IF NOT EXISTS ${this.entries} (
        log text COLLATE "C", index bigint, bytes bytea NOT NULL, PRIMARY KEY (log, index));
      ALTER TABLE ${this.entries} ALTER bytes SET STORAGE EXTERNAL;
      COMMIT`;
  }

  /**
   * Begins a transaction in one round trip. The values are read by a statement of their own, which at this isolation level sees
   * what the previous holder of the locks has written. The commit is durable even where the server's default says otherwise.
   * The last result but one says whether the transaction has its locks.
   */
  lockAndGet(keys: readonly string[], waits: boolean): string {
    return `BEGIN ISOLATION LEVEL READ COMMITTED;
      SET LOCAL idle_in_transaction_session_timeout = ${Math.floor(this.timeoutMs / 3)};
      ${this.settings};
      SELECT ${DURABLE};
      ${this.lock(keys, waits)};
      ${this.select(keys)}`;
  }

  /** Producers, copies and cursors need one statement. */
  writes({ puts, deletes, appends, trims }: StorageChange): Statement[] {
    const statements: Statement[] = [];
    const [first = [], ...rest] = pages(appends);
    if (puts.length > 0 || first.length > 0) statements.push(this.insert(puts, first));
    for (const page of rest) statements.push(this.insert([], page));
    if (deletes.length > 0) {
      statements.push({ text: `DELETE FROM ${this.records} WHERE key = ANY($1::text[])`, values: [deletes] });
    }
    for (const { log, before } of trims) {
      statements.push({ text: `DELETE FROM ${this.entries} WHERE log = $1 AND index < $2`, values: [log, before] });
    }
    return statements;
  }

  /** The entries travel as one binary parameter, because `pg` would send an array of them as hexadecimal text. */
  private insert(puts: StorageChange['puts'], appends: StorageChange['appends']): Statement {
    const put = `INSERT INTO ${this.records} SELECT * FROM unnest($1::text[], $2::text[])
      ON CONFLICT (key) DO UPDATE SET value = excluded.value`;
    const records = [puts.map(({ key }) => key), puts.map(({ value }) => value)];
    // Leases and acknowledgements must not wait while the table of entries is locked.
    if (appends.length === 0) return { text: put, values: records };
    const text = `WITH put AS (${put})
      INSERT INTO ${this.entries} SELECT log, index, substring($3::bytea FROM start FOR length)
      FROM unnest($4::text[], $5::bigint[], $6::int[], $7::int[]) AS entry (log, index, start, length)`;
    const lengths = appends.map(({ bytes }) => bytes.length);
    let next = 1;
    const starts = lengths.map((length) => {
      next += length;
      return next - length;
    });
    const values = [
      ...records,
      Buffer.concat(appends.map(({ bytes }) => bytes)),
      appends.map(({ log }) => log),
      appends.map(({ index }) => index),
      starts,
      lengths,
    ];
    return { text, values };
  }

  /** Every transaction takes its locks in ascending order, so that two of them cannot wait for each other. */
  private lock(keys: readonly string[], waits: boolean): string {
    const isLocked = waits
      ? 'count(pg_advisory_xact_lock(id)) >= 0'
      : 'bool_and(pg_try_advisory_xact_lock(id)) IS NOT FALSE';
    return `SELECT ${isLocked} AS locked FROM (
        SELECT DISTINCT hashtextextended('${this.schema}/' || key, 0) AS id FROM unnest(${this.list(keys)}) AS key ORDER BY id
      ) AS locks`;
  }

  private select(keys: readonly string[]): string {
    return `SELECT key, value FROM ${this.records} WHERE key = ANY(${this.list(keys)})`;
  }

  private list(keys: readonly string[]): string {
    return `ARRAY[${keys.map((key) => this.literal(key)).join()}]::text[]`;
  }
}

function pages(appends: StorageChange['appends']): StorageChange['appends'][] {
  const all: StorageChange['appends'][number][][] = [];
  let size = STATEMENT_BYTES;
  for (const append of appends) {
    if (size >= STATEMENT_BYTES) {
      all.push([]);
      size = 0;
    }
    all.at(-1)?.push(append);
    size += append.bytes.length;
  }
  return all;
}
