/**
 * The yardstick of the Kafka example, with the same client, fetch options, table and insert. It stores each fetch with one statement,
 * and saves its offsets once a second, so it doubles records after a crash. It knows one broker, and no splits.
 */
import { parseArgs } from 'node:util';
import { Consumer } from '@platformatic/kafka';
import { FETCH } from '../../examples/kafka/reader.js';
import { hashOf, insert, type Row } from '../../examples/kafka/store.js';
import { connect, createTables, type Query, transactionsOf } from '../../examples/kafka/table.js';

const text = { type: 'string', default: '' } as const;
const { values: given } = parseArgs({ options: { postgres: text, brokers: text, topic: text, segments: text } });
const pool = connect(given.postgres);
const query: Query = async (statement, ...values) => (await pool.query(statement, values)).rows;
await transactionsOf(pool)((inside) => createTables(inside, Number(given.segments)));
await query('create table offsets (kafka_partition int primary key, next int8)');
const segments = await query<{ id: number; hi: number }>('select id::float8, hi from segments order by hi');

const client = new Consumer({ clientId: 'loop', groupId: 'unused', bootstrapBrokers: [given.brokers] });
const topic = (await client.metadata({ topics: [given.topic] })).topics.get(given.topic);
if (topic === undefined) throw new Error(`there is no topic ${given.topic}`);
const next = topic.partitions.map(() => 0n);
const unsaved = new Set<number>();
for (let savedAtMs = 0; ; ) {
  const partitions = next.map((fetchOffset, partition) => ({
    partition,
    fetchOffset,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    partitionMaxBytes: 1 << 20,
  }));
  const { responses } = await client.fetch({ node: 1, topics: [{ topicId: topic.id, partitions }], ...FETCH });
  const rows: Row[] = [];
  for (const { partitionIndex: partition, records: batches } of responses[0]?.partitions ?? []) {
    for (const batch of batches ?? []) {
      for (const { key, value, offsetDelta } of batch.records) {
        const record = { partition, position: batch.firstOffset + BigInt(offsetDelta), key, value };
        const hash = hashOf(record);
        rows.push([segments.find(({ hi }) => hi >= hash)?.id ?? -1, record]);
      }
      next[partition] = batch.firstOffset + BigInt(batch.lastOffsetDelta + 1);
      unsaved.add(partition);
    }
  }
  if (rows.length > 0) await insert(query, rows);
  if (unsaved.size === 0 || Date.now() < savedAtMs + 1_000) continue;
  await query(
    `insert into offsets select * from unnest($1::int[], $2::int8[])
      on conflict (kafka_partition) do update set next = excluded.next`,
    [...unsaved],
    Array.from(unsaved, (partition) => next[partition]),
  );
  unsaved.clear();
  savedAtMs = Date.now();
}
