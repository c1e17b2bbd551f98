/** In version 0.8.0, `kafka/main.ts` was the program of this folder. The command lines of that version must keep their meaning. */
import { parseArgs } from 'node:util';
import { connect } from './table.js';

const OWN_FLAGS = ['segments', 'split', 'set-aside'];
const HAS_ONLY_OWN_TABLES = `select
  where num_nulls(to_regclass('segments'), to_regclass('windows'), to_regclass('records'), to_regclass('set_aside')) = 0
    and num_nulls(to_regclass('orders'), to_regclass('totals'), to_regclass('rejected')) > 0`;
const ANY_TABLE = 'select from pg_tables where schemaname = any(current_schemas(false)) limit 1';
const EMPTY = `the database is empty, so it lacks the table "orders". To copy orders, run tables.sql first.
For the sharded table of version 0.8.0, add --segments 4`;

/**
 * True if the arguments have a flag that only this program takes, or name a database that only this program can fill.
 * With an empty database, they can mean either program. The process then ends, because a guess could fill the wrong tables.
 */
export async function isForShardedTable(args: string[]): Promise<boolean> {
  const { values } = parseArgs({ args, strict: false, options: { postgres: { type: 'string', multiple: true } } });
  if (OWN_FLAGS.some((flag) => flag in values)) return true;

  const [url, ...others] = values.postgres ?? [];
  if (typeof url !== 'string' || url === '' || others.length > 0) return false;
  const pool = connect(url);
  try {
    if ((await pool.query(ANY_TABLE)).rowCount === 0) {
      console.error(EMPTY);
      process.exit(1);
    }
    return (await pool.query(HAS_ONLY_OWN_TABLES)).rowCount === 1;
  } finally {
    await pool.end();
  }
}
