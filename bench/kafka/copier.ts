/** Both adapters with their defaults, and the insert of Peer.java. Arguments: the broker, the topic and a URL of PostgreSQL. */
import { openKafkaTopic } from 'isthmus/adapters/kafka';
import { binaryArray, openPostgresDestination } from 'isthmus/adapters/postgres';
import pg from 'pg';

const INSERT = `insert into records (kafka_partition, kafka_offset, key, value)
  select * from unnest($1::int[], $2::int8[], $3::bytea[], $4::bytea[])`;

const [broker = '', name = '', connectionString] = process.argv.slice(2);
const topic = await openKafkaTopic({ topic: name, client: { bootstrapBrokers: [broker] }, onError: console.error });
const table = await openPostgresDestination(new pg.Pool({ connectionString, idleTimeoutMillis: 60_000 }), {
  name,
  source: topic,
  write(client, records) {
    const partitions = records.map(({ partition }) => partition);
    const offsets = records.map(({ offset }) => offset);
    const keys = records.map(({ key }) => key);
    const values = records.map(({ value }) => value);
    return client.query(INSERT, [
      binaryArray('int4', partitions),
      binaryArray('int8', offsets),
      binaryArray('bytea', keys),
      binaryArray('bytea', values),
    ]);
  },
});
await topic.forwardTo(table);
