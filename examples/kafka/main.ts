/**
 * Copies orders from a Kafka topic into one or more PostgreSQL databases, and keeps a total for each customer.
 * The key of a record is the customer, and its value is JSON such as {"id": 7, "cents": 1250}.
 */
import { parseArgs } from 'node:util';
import { type KafkaPartitionStatus, type KafkaRecord, openKafkaTopic } from 'isthmus/adapters/kafka';
import { binaryArray, openPostgresDestination } from 'isthmus/adapters/postgres';
import pg from 'pg';
import { isForShardedTable } from './sharded-table/old-calls.js';

// A command line of version 0.8.0 runs the program of that version, which ends the process. Your own copy does not need this.
if (await isForShardedTable(process.argv.slice(2))) await import('./sharded-table/main.js');

const { values: flags } = parseArgs({
  options: {
    brokers: { type: 'string' },
    topic: { type: 'string' },
    postgres: { type: 'string', multiple: true },
    group: { type: 'string' },
    'accept-loss': { type: 'boolean' },
  },
});
if (!flags.brokers || !flags.topic || !flags.postgres) {
  console.error('usage: main.ts --brokers HOST:PORT,... --topic NAME --postgres URL... [--group NAME] [--accept-loss]');
  process.exit(2);
}

// 1. Open the topic. `client` also takes `tls` and `sasl`.
const topic = await openKafkaTopic({
  topic: flags.topic,
  client: { bootstrapBrokers: flags.brokers.split(',') },
  group: flags.group,
  acceptLoss: flags['accept-loss'],
  onError: ({ code, message }) => console.error(`${code}: ${message}`),
});

// 2. Write records with your own SQL. Its effects commit once for each record, so it can add to a total.
// Totals are locked in the order of their customers, so that two processes do not deadlock.
const INSERT = `
  with added as (
    insert into orders
    select id, customer, cents, to_timestamp(time_ms / 1000.0)
    from unnest($1::text[], $2::text[], $3::int8[]) as records(customer, value, time_ms),
      json_to_record(value::json) as fields(id int8, cents int8)
    returning customer, cents
  )
  insert into totals select customer, sum(cents) from added group by customer order by customer
  on conflict (customer) do update set cents = totals.cents + excluded.cents`;

async function write(client: pg.PoolClient, records: readonly KafkaRecord[]): Promise<void> {
  const customers = records.map(({ key }) => key);
  const values = records.map(({ value }) => value);
  const times = records.map(({ timestampMs }) => timestampMs);
  // Each column is one binary parameter. `pg` would send a list of buffers as hexadecimal text, which is slow.
  await client.query(INSERT, [binaryArray('text', customers), binaryArray('text', values), binaryArray('int8', times)]);
}

// A record that PostgreSQL rejects, such as broken JSON, comes here. Without this function, it blocks its partition.
async function onRejected(client: pg.PoolClient, record: KafkaRecord, error: Error): Promise<void> {
  const row = [record.topicId, record.partition, record.offset, record.key, record.value, error.message];
  await client.query('insert into rejected values ($1, $2, $3, $4, $5, $6)', row);
}

// 3. Open the databases. The hash of the key chooses among them, so all orders of a customer are in one database.
const timeouts = { connectionTimeoutMillis: 10_000, idleTimeoutMillis: 60_000 };
const pools = flags.postgres.map((connectionString) => new pg.Pool({ connectionString, ...timeouts }));
const tables = await openPostgresDestination(pools, {
  name: flags.topic,
  source: topic,
  // If these tables have rows and the progress is gone, the destination refuses to count the orders again.
  startsEmpty: ['orders', 'totals', 'rejected'],
  write,
  onRejected,
});

let lastLine = '';
function showLag(partitions: readonly KafkaPartitionStatus[]): void {
  const line = `lag by partition: ${partitions.map(({ partition, lag }) => `${partition}=${lag ?? '?'}`).join(' ')}`;
  if (line !== lastLine && partitions.length > 0) console.log(line);
  lastLine = line;
}

// 4. Copy until a signal comes. A kill is just as safe.
const stop = new AbortController();
process.once('SIGINT', () => stop.abort());
process.once('SIGTERM', () => stop.abort());
await topic.forwardTo(tables, { signal: stop.signal, onStatus: showLag });
await Promise.all(pools.map((pool) => pool.end()));
