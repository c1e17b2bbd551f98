/** The SQL and the stores of the manual and of the recipes, so that tests run what a user would paste. */
import { blocksOf, read } from '../../project/manual.js';

function blockOf(page: string, part: string, language = 'sql'): string {
  const [block, ...others] = blocksOf(`docs/library/${page}`, language).filter(({ text }) => text.includes(part));
  if (block === undefined || others.length > 0)
    throw new Error(`${page} must have one block of ${language} with ${part}`);
  return block.text;
}

export const RECIPE_TABLES = read('examples/postgres/tables.sql');
export const REFILL_ORDERS = blockOf('postgres.md', 'TRUNCATE');
export const REFILL_ORDERS_BY_DELETE = REFILL_ORDERS.replace(
  /TRUNCATE .*;/,
  blockOf('postgres.md', 'DELETE FROM orders'),
);
export const NEXT_OFFSETS = blockOf('postgres.md', 'next_offset');
export const REFILL_MIRROR = blockOf('postgres-recipes.md', 'SET body = NULL');
export const FORGET_PARTITIONS = blockOf('postgres-recipes.md', 'SET kafka_partition');
export const MISSING_CUSTOMERS = blockOf('postgres-recipes.md', 'kafka_partition IS NULL');
export const DEBEZIUM_VIEW = blockOf('kafka-avro.md', 'customer_rows');
export const UNKNOWN_VALUES = blockOf('kafka-avro.md', 'jsonb_object_keys');
export const CLUSTER_TABLES = blockOf('replicate-cluster.md', 'CREATE TABLE topics');
const LIVES_START = CLUSTER_TABLES.indexOf('CREATE UNLOGGED TABLE lives');
const CLUSTER_ROWS = CLUSTER_TABLES.slice(0, LIVES_START);
export const CLUSTER_LIVES = CLUSTER_TABLES.slice(LIVES_START);
/** With this function, the store names no life until `CLUSTER_LIVES` replaces it. */
export const NO_LIFE = "CREATE FUNCTION present_life() RETURNS uuid LANGUAGE sql AS 'SELECT NULL::uuid'";
export const CLUSTER_TABLES_WITHOUT_LIFE = `${CLUSTER_ROWS}\n${NO_LIFE}`;
export const CLUSTER_STORE = blockOf('replicate-cluster.md', 'function postgresStore', 'ts');
export const CLUSTER_TRANSPORT = blockOf('replicate-cluster.md', 'function peerAt', 'ts');
