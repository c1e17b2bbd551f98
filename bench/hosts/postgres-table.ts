/** A table of PostgreSQL with one row for each record. */
import pg from 'pg';
import type { Host, HostRecord } from './host.js';

interface State {
  readonly state: string;
}

export function postgresTable(pool: pg.Pool): Host {
  let topics = 0;
  return {
    name: 'PostgreSQL',
    async createTopic(partitions) {
      const table = `topic_${topics++}`;
      await pool.query(`
        CREATE TABLE ${table} (part int, batch int, number int, key text, value bytea, time float8, PRIMARY KEY (part, batch, number));
        CREATE TABLE ${table}_state (part int, name text, state text, PRIMARY KEY (part, name))`);
      // This process is the only writer, so it can number the batches.
      const next = Array<number>(partitions).fill(0);
      const insert = `INSERT INTO ${table} SELECT $1, $2, number, key, value, time
        FROM unnest($3::text[], $4::bytea[], $5::float8[]) WITH ORDINALITY AS given (key, value, time, number)`;
      const valuesOf = (partition: number, records: readonly HostRecord[]) => {
        const batch = next[partition] ?? 0;
        if (records.length > 0) next[partition] = batch + 1;
        return [
          partition,
          batch,
          records.map(({ key }) => key),
          records.map(({ value }) => value),
          records.map(({ timeMs }) => timeMs),
        ];
      };
      const select = (partition: number, name: string) =>
        `SELECT state FROM ${table}_state WHERE part = ${partition} AND name = ${pg.escapeLiteral(name)}`;
      return {
        partitions,
        append: async (partition, records) => void (await pool.query(insert, valuesOf(partition, records))),
        state: async (partition, name) => (await pool.query<State>(select(partition, name))).rows[0]?.state,
        async update(partition, name, decide) {
          const client = await pool.connect();
          try {
            // Several statements in one request give a list of results.
            const begun: unknown = await client.query(
              `BEGIN; SELECT pg_advisory_xact_lock(${partition}); ${select(partition, name)}`,
            );
            const { records, state } = decide((begun as pg.QueryResult<State>[])[2]?.rows[0]?.state);
            const put = `INSERT INTO ${table}_state VALUES ($1, $6, $7) ON CONFLICT (part, name) DO UPDATE SET state = $7`;
            await client.query(`WITH appended AS (${insert}) ${put}`, [...valuesOf(partition, records), name, state]);
            await client.query('COMMIT');
          } finally {
            client.release();
          }
        },
        async read(partition, index) {
          const sql = `SELECT key, value, time AS "timeMs", number AS "offset" FROM ${table}
            WHERE part = $1 AND batch = $2 ORDER BY number`;
          return (await pool.query<HostRecord>(sql, [partition, index])).rows;
        },
      };
    },
  };
}
