// Copies 500 records as a member of a group, and prints the rows and their keys: kafka.mjs BROKER POSTGRES_URL GROUP
import { setTimeout as sleep } from 'node:timers/promises';
import { openKafkaTopic } from 'isthmus/adapters/kafka';
import { binaryArray, openPostgresDestination } from 'isthmus/adapters/postgres';
import pg from 'pg';

const [broker, connectionString, group] = process.argv.slice(2);
const pool = new pg.Pool({ connectionString });
await pool.query('CREATE TABLE orders (key bytea)');

function onError(report) {
  console.error(report);
}
const topic = await openKafkaTopic({ topic: 'orders', group, client: { bootstrapBrokers: [broker] }, onError });
const destination = await openPostgresDestination(pool, {
  name: 'orders',
  startsEmpty: ['orders'],
  source: topic,
  write(connection, records) {
    const keys = records.map(({ key }) => key);
    return connection.query('INSERT INTO orders SELECT unnest($1::bytea[])', [binaryArray('bytea', keys)]);
  },
});
const stop = new AbortController();
const copy = topic.forwardTo(destination, { signal: stop.signal });

const count = async () => (await pool.query('SELECT count(*), count(DISTINCT key) AS keys FROM orders')).rows[0];
while ((await count()).count < 500) await sleep(100);
stop.abort();
await copy;
await topic.close();
console.log(JSON.stringify(await count()));
await pool.end();
