/** Compares the rows of all clusters with each other and with the writes of the producers, in SQL. */
import pg from 'pg';
import { query } from '../../../../scripts/postgres/server.js';
import type { Produced } from './traffic.js';

export interface StoredRow {
  readonly cluster: string;
  readonly topic: string;
  /** The place of the row in its topic on its cluster. */
  readonly place: number;
  readonly origin: string;
  readonly data: string;
}

const ROWS = `
  SELECT $1::text AS cluster, topic, coalesce(origin, $1) AS origin, data,
    row_number() OVER (PARTITION BY topic ORDER BY ledger_id, entry_id)::int AS place
  FROM batches`;

export function rowsOf(cluster: string, url: string): Promise<StoredRow[]> {
  return query(url, ROWS, [cluster]) as Promise<StoredRow[]>;
}

const TABLES = `
  CREATE TEMPORARY TABLE stored (cluster text, topic text, place int, origin text, data text);
  CREATE TEMPORARY TABLE produced (origin text, topic text, data text, "isAcknowledged" boolean);
  CREATE TEMPORARY TABLE dropped (data text);
  CREATE TEMPORARY TABLE clusters (name text);
  CREATE TEMPORARY VIEW originals AS SELECT * FROM stored WHERE cluster = origin`;

/** Each query returns the rows that break its rule. A message has survived if its own cluster has it. */
const RULES = {
  missing: `
    SELECT name AS cluster, topic, data FROM originals, clusters
    EXCEPT SELECT cluster, topic, data FROM stored`,
  repeated: 'SELECT cluster, data FROM stored GROUP BY cluster, data HAVING count(*) > 1',
  reordered: `
    SELECT * FROM (
      SELECT copy.cluster, topic, data, originals.place,
        lag(originals.place) OVER (PARTITION BY copy.cluster, topic, origin ORDER BY copy.place) AS place_before
      FROM stored copy JOIN originals USING (topic, origin, data)
    ) copies WHERE place < place_before`,
  invented: 'SELECT origin, topic, data FROM stored EXCEPT SELECT origin, topic, data FROM produced',
  lostAtOrigin: `
    (SELECT data FROM produced WHERE "isAcknowledged" UNION SELECT data FROM stored)
    EXCEPT SELECT data FROM originals EXCEPT SELECT data FROM dropped`,
};

export const NO_FAULTS = { missing: [], repeated: [], reordered: [], invented: [], lostAtOrigin: [] };

export interface Evidence {
  readonly clusters: readonly string[];
  readonly stored: readonly StoredRow[];
  readonly produced: readonly Produced[];
  /** The messages that a failover may have taken from their own cluster. */
  readonly dropped: readonly Pick<StoredRow, 'data'>[];
}

/** Returns the first faults of each kind. `url` is that of any database. */
export async function judge(url: string, evidence: Evidence): Promise<Record<string, unknown[]>> {
  const client = new pg.Client(url);
  await client.connect();
  try {
    await client.query(TABLES);
    const tables = { ...evidence, clusters: evidence.clusters.map((name) => ({ name })) };
    for (const [table, rows] of Object.entries(tables)) {
      const insert = `INSERT INTO ${table} SELECT * FROM json_populate_recordset(NULL::${table}, $1)`;
      await client.query(insert, [JSON.stringify(rows)]);
      await client.query(`ANALYZE ${table}`);
    }
    const faults: Record<string, unknown[]> = {};
    for (const [kind, rule] of Object.entries(RULES)) faults[kind] = (await client.query(`${rule} LIMIT 5`)).rows;
    return faults;
  } finally {
    await client.end();
  }
}
