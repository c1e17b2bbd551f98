/** The records and the SQL of the tests of the destination. Child processes use them too. */
import { binaryArray, type PostgresDestinationOptions } from 'isthmus/adapters/postgres';
import { hashKey, type TopicShard } from 'isthmus/forwarding';
import type pg from 'pg';

export interface Order {
  readonly id: number;
  readonly key: string;
  readonly body?: string | Uint8Array;
}
export type Options = PostgresDestinationOptions<Order, pg.PoolClient>;

const COLUMNS = 'unnest($1::int8[], $2::text[], $3::text[])';
const insertFrom = (rows: string): string => `with added as (
    insert into orders (id, key, body) select * from ${rows} returning 1)
  update totals set total = total + (select count(*) from added)`;

function columnsOf(records: readonly Order[]): Uint8Array[] {
  const ids = records.map(({ id }) => id);
  const keys = records.map(({ key }) => key);
  const bodies = records.map(({ body }) => body);
  return [binaryArray('int8', ids), binaryArray('text', keys), binaryArray('text', bodies)];
}

export const OPTIONS = {
  name: 'orders',
  startsEmpty: [],
  source: { positionOf: ({ id }) => id, hashOf: ({ key }) => hashKey(key) },
  write: (client, records) => client.query(insertFrom(COLUMNS), columnsOf(records)),
  onRejected: (client, { id }, { code }) => client.query('insert into rejected values ($1, $2)', [id, code]),
} satisfies Options;

/** Writes through a temporary table, which only a commit empties. */
export function staged(onCommit: 'delete rows' | 'drop'): Options['write'] {
  const table = onCommit === 'drop' ? 'staging' : 'if not exists staging';
  return async (client, records) => {
    await client.query(`create temp table ${table} (id int8, key text, body text) on commit ${onCommit}`);
    await client.query(`insert into staging select * from ${COLUMNS}`, columnsOf(records));
    await client.query(insertFrom('staging'));
  };
}

export function ordersOf(count: number, bodyOf = (_id: number): string | Uint8Array => '{}'): Order[] {
  return Array.from({ length: count }, (_, id) => ({ id, key: `key-${id % 400}`, body: bodyOf(id) }));
}

/** Divides a list that may grow into eight shards. A read covers so many positions. */
export function shardsOf(orders: readonly Order[], positions = 4_000): TopicShard<Order>[] {
  return Array.from({ length: 8 }, (_, shard) => ({
    source: `shard-${shard}`,
    cursor: { startAfter: -1 },
    read: async (after: bigint) => {
      const first = Number(after) + 1;
      const records = orders.slice(first, first + positions).filter(({ id }) => id % 8 === shard);
      return { records, bytes: 200 * records.length };
    },
  }));
}
