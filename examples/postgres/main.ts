/** Runs one recipe, with a file in the place of a topic. A line has a key, a space and a value, or only a key. */
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { forwardTopic, type TopicShard } from 'isthmus/forwarding';
import pg from 'pg';
import type { Message } from './message.js';
import { setAside } from './set-aside.js';

const RECIPES = ['mirror', 'foreign-key', 'copy', 'drizzle', 'kysely', 'knex', 'prisma'];

const [name = '', connectionString, file] = process.argv.slice(2);
if (!RECIPES.includes(name) || !connectionString || !file) {
  console.error(`usage: main.ts ${RECIPES.join('|')} POSTGRES_URL FILE`);
  process.exit(2);
}

// 1. Make a shard of the file. The offset of a message is the number of its line.
const lines = readFileSync(file, 'utf8').match(/.+/g) ?? [];
const messages = lines.map((line, index): Message => {
  const [key = '', ...words] = line.split(' ');
  const value = words.length === 0 ? null : Buffer.from(words.join(' '));
  return { partition: 0, offset: BigInt(index), timestampMs: Date.now(), key: Buffer.from(key), value };
});
const shard: TopicShard<Message> = {
  source: 'file',
  cursor: { startAfter: -1 },
  async read(after) {
    const records = messages.slice(Number(after) + 1);
    return { records, bytes: records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0) };
  },
};

// 2. Open the destination with the functions of the recipe. With Kafka, `source` is the opened topic.
const recipe = await import(`./${name}.js`);
const pool = new pg.Pool({ connectionString, connectionTimeoutMillis: 10_000 });
// The `tables.sql` of 0.10.0 had fewer columns and tables. This names their migration before a recipe fails on them.
const older = await pool.query(`select from pg_attribute where attrelid = to_regclass('rejected')
  having bool_and(attname <> 'kafka_offset')`);
if (older.rowCount === 1) {
  console.error(
    'These tables are from isthmus 0.10.0. Migrate them with the SQL in CHANGELOG.md, under 0.11.0: "To change to the new recipes".',
  );
  // The other recipes need the migration only to set a record aside.
  if (name === 'mirror' || name === 'foreign-key') process.exit(1);
}
// The `tables.sql` of 0.11.0 lacked this column of the mirror.
if (name === 'mirror') await pool.query('alter table if exists customers add if not exists kafka_offset int8');
const tables = await openPostgresDestination(pool, {
  name,
  schema: 'replication',
  source: { positionOf: (message: Message) => message.offset },
  startsEmpty: recipe.startsEmpty,
  write: recipe.write,
  onRejected: recipe.onRejected ?? setAside,
});

// 3. Copy until the last line is stored.
const stop = new AbortController();
await forwardTopic(() => [shard], tables, {
  wait,
  signal: stop.signal,
  onError: ({ message }) => console.error(message),
  onStatus([status]) {
    if (status?.confirmed !== undefined && status.confirmed >= messages.length - 1) stop.abort();
  },
});
await pool.end();
