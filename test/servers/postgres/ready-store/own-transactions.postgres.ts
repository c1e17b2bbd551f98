/** The ready store on PostgreSQL within the transactions of an application. */
import { comparePositions, createLayout, createTopic, deleteTopic } from 'isthmus/replication';
import type { PostgresStoreOptions } from 'isthmus/replication/postgres';
import { afterAll, expect, it } from 'vitest';
import { countBackends } from '../../../../scripts/postgres/faults.js';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import {
  batchesOf,
  CODEC,
  encode,
  type KeyedMessage,
  numbered,
  readAll,
  textOf,
  textsIn,
} from '../../../replication/ready-store/batches.js';
import { lifeOf, startPair, writeTo } from '../../../replication/ready-store/cluster.js';
import { clientAt, databaseOf, FAST, newName, storeAt } from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);

const SERIALIZATION_FAILURE = { code: '40001' };

async function application(options?: PostgresStoreOptions<KeyedMessage>) {
  const url = await server.createDatabase(newName());
  const store = await storeAt(url, options);
  const client = await clientAt(url);
  const append = (topic: string, ...texts: readonly string[]) => store.append(topic, batchesOf(...texts), { client });
  return { url, store, client, append };
}

it('batches commit and roll back with the transaction of their client, and with its savepoints', async () => {
  const { store, client, append } = await application();
  await client.query('BEGIN');
  await append('orders', 'rolled back');
  await client.query('ROLLBACK');
  expect(await store.listTopics()).toEqual([]);

  await client.query('BEGIN');
  await append('orders', 'first');
  await client.query('SAVEPOINT attempt');
  await append('orders', 'undone');
  await client.query('ROLLBACK TO attempt');
  const [last] = await append('orders', 'second', 'third');
  expect(await textsIn(store, 'orders')).toEqual([]);
  await client.query('COMMIT');
  expect(await textsIn(store, 'orders')).toEqual(['first', 'second', 'third']);
  expect((await readAll(store, 'orders')).at(-1)).toMatchObject({ position: last?.position, life: last?.life });
});

it('an append leaves the settings of the transaction as they were', async () => {
  const { client, append } = await application();
  const settings = async () => (await client.query('SELECT name, setting FROM pg_settings')).rows;
  await client.query("BEGIN; SET LOCAL lock_timeout = '77s'");
  await client.query('DO $$ BEGIN END $$');
  const before = await settings();
  await append('orders', 'order');
  expect(await settings()).toEqual(before);
});

it('a refused append leaves the transaction usable', async () => {
  const { store, client, append } = await application();
  await client.query('BEGIN');
  await expect(append('a\0b', 'refused')).rejects.toMatchObject({ code: 'invalidArgument' });
  await append('orders', 'order');
  await client.query('COMMIT');
  expect(await textsIn(store, 'orders')).toEqual(['order']);
});

it.each([
  ['REPEATABLE READ', 'an existing topic', ['first']],
  ['REPEATABLE READ', 'a new topic', []],
  ['SERIALIZABLE', 'an existing topic', ['first']],
])(
  'at %s, an append to %s with an outdated snapshot fails to serialize, and its retry is stored',
  async (level, _, earlier) => {
    const { store, client, append } = await application();
    for (const text of earlier) await writeTo(store, 'orders', text);
    await client.query(`BEGIN ISOLATION LEVEL ${level}; SELECT 1`);
    await writeTo(store, 'orders', 'rival');
    await expect(append('orders', 'outdated')).rejects.toMatchObject(SERIALIZATION_FAILURE);
    await client.query(`ROLLBACK; BEGIN ISOLATION LEVEL ${level}`);
    await append('orders', 'retry');
    await client.query('COMMIT');
    expect(await textsIn(store, 'orders')).toEqual([...earlier, 'rival', 'retry']);
  },
);

it('at REPEATABLE READ, an append does not go into a topic that was deleted after the snapshot', async () => {
  const { store, client, append } = await application();
  await writeTo(store, 'orders', 'first');
  await client.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  await deleteTopic(store, 'orders');
  await expect(append('orders', 'outdated')).rejects.toMatchObject(SERIALIZATION_FAILURE);
});

it('the calls of the store succeed in a database whose default is SERIALIZABLE', async () => {
  const name = newName();
  const url = await server.createDatabase(name);
  await query(url, `ALTER DATABASE ${name} SET default_transaction_isolation = serializable`);
  const stores = await Promise.all([1, 2, 3].map(() => storeAt(url)));
  await Promise.all(
    stores.map(async (store) => {
      for (const text of numbered('order', 20)) await writeTo(store, 'orders', text);
    }),
  );
  expect(await textsIn(await storeAt(url), 'orders')).toHaveLength(60);
});

it('an append waits for the open transaction on its topic, and is stored after it', async () => {
  const { url, store, client, append } = await application();
  await client.query('BEGIN');
  await append('orders', 'first');
  const waiting = writeTo(store, 'orders', 'third');
  await expect.poll(async () => (await countBackends(url)).waiting).toBe(1);
  await append('orders', 'second');
  await client.query('COMMIT');
  await waiting;
  expect(await textsIn(store, 'orders')).toEqual(['first', 'second', 'third']);
});

it('a long transaction holds up no other topic, and its batch is copied after its late commit', async () => {
  const { store, client, append } = await application();
  const { east, west } = await startPair(store, await storeAt(await server.createDatabase(newName())));
  await east.replication.untilCopied(await east.write('orders', 'early'));
  await client.query('BEGIN');
  await append('orders', 'late');

  await west.write('orders', 'waits for the lock');
  await Promise.all([east.write('mail', 'east'), west.write('invoices', 'west')]);
  await expect.poll(() => west.texts('mail')).toEqual(['east']);
  await expect.poll(() => east.texts('invoices')).toEqual(['west']);
  const token = (await store.changes?.(undefined))?.token;

  await client.query('COMMIT');
  expect((await store.changes?.(token))?.topics).toContain('orders');
  await expect.poll(() => west.texts('orders')).toEqual(['early', 'waits for the lock', 'late']);
  await expect.poll(() => east.texts('orders')).toEqual(['early', 'late', 'waits for the lock']);
});

it('a trigger appends with the SQL function, and its batches are copied without a call of wake', async () => {
  const { url, store } = await application();
  const { east, west } = await startPair(store, await storeAt(await server.createDatabase(newName())));
  await query(
    url,
    `CREATE TABLE orders (id int);
    CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$
      BEGIN PERFORM isthmus.append('orders', convert_to('order ' || NEW.id, 'UTF8')); RETURN NULL; END $$;
    CREATE TRIGGER announces AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce();
    INSERT INTO orders SELECT generate_series(0, 99)`,
  );
  await expect.poll(() => west.texts('orders')).toEqual(numbered('order', 100));
  await east.write('orders', 'from the program');
  const stored = await readAll(store, 'orders');
  const positions = stored.map(({ position }) => position);
  expect(positions).toEqual(positions.toSorted(comparePositions));
  expect(stored.map(({ life }) => life)).toEqual(Array(101).fill(await lifeOf(store)));
});

it('a watcher hears of an append of another program', async () => {
  const { client, store } = await application();
  const heard = new Set<string>();
  store.watch?.((topic) => heard.add(topic));
  // A hint can be lost while the watch begins.
  const append = () => client.query("SELECT isthmus.append('new orders', 'order')");
  await expect.poll(() => append().then(() => [...heard])).toEqual(['new orders']);
});

it.each([
  ['no topic', "NULL, 'a'", /topic/],
  ['an empty name', "'', 'a'", /topic/],
  ['a name of 100,000 characters', "repeat('x', 100000), 'a'", /topic/],
  ['no batch', "'orders', NULL", /batch/],
  ['a batch above 8 MiB', "'orders', repeat('x', 8388609)::bytea", /batch/],
  ['a topic with two segments', "'split', 'a'", /segment|split/],
])('the SQL function refuses %s', async (_, args, message) => {
  const { url, store } = await application({ codec: CODEC });
  await createTopic(store, 'split', createLayout({ segments: 2, buckets: 1, nowMs: 0 }));
  await expect(query(url, `SELECT isthmus.append(${args})`)).rejects.toThrow(message);
  expect(await store.listTopics()).toEqual(['split']);
});

it('an append with a client puts its messages into the segments of their keys', async () => {
  const { store, client } = await application({ codec: CODEC });
  await createTopic(store, 'orders', createLayout({ segments: 2, buckets: 1, nowMs: 0 }));
  await client.query('BEGIN');
  const writes = await store.append('orders', [encode(numbered('key', 20).map((key) => ({ key, value: '' })))], {
    client,
  });
  await client.query('COMMIT');
  expect(writes.map(({ segmentId }) => segmentId).sort()).toEqual([0, 1]);
  for (const segmentId of [0, 1]) expect(await readAll(store, 'orders', segmentId)).toHaveLength(1);
});

it('the statements of onCopies take effect once, also after it has thrown', async () => {
  let failures = 1;
  const { url, store } = await application({
    async onCopies(client, { topic, origin, batches }) {
      await client.query('INSERT INTO inbox SELECT $1, $2, unnest($3::text[])', [topic, origin, batches.map(textOf)]);
      if (topic === 'orders' && failures-- > 0) throw new Error('the application fails');
    },
  });
  await query(url, 'CREATE TABLE inbox (topic text, origin text, body text)');
  const { east, west } = await startPair(await storeAt(await server.createDatabase(newName())), store);
  await Promise.all([east.write('orders', 'a', 'b'), east.write('mail', 'c'), west.write('orders', 'own')]);
  await east.replication.untilAllCopied();
  expect(failures).toBeLessThan(0);
  expect(await query(url, 'SELECT * FROM inbox ORDER BY body')).toEqual([
    { topic: 'orders', origin: 'east', body: 'a' },
    { topic: 'orders', origin: 'east', body: 'b' },
    { topic: 'mail', origin: 'east', body: 'c' },
  ]);
});

it('a process without onCopies refuses copies once another process has had it, until the advised statement', async () => {
  const { url } = await application({ onCopies: async () => undefined });
  const forgetful = await storeAt(url);
  const storeCopy = () => forgetful.transaction('orders', (topic) => topic.append(0, [Buffer.from('copy')], 'east'));
  await forgetful.append('orders', [Buffer.from('own')]);
  const message = await storeCopy().then(() => 'stored', String);
  expect(message).toContain('give onCopies to each process that receives');
  expect(await readAll(forgetful, 'orders')).toHaveLength(1);

  await query(url, message.split(', run ')[1] ?? '');
  await storeCopy();
  expect(await readAll(forgetful, 'orders')).toHaveLength(2);
});

it.each([
  [
    'another name for the client',
    (client: unknown) => ({ transaction: client }),
    'the name of an option is "transaction"',
  ],
  ['a client that is undefined', () => ({ client: undefined }), 'the type of options.client is "undefined"'],
])('an append with %s is refused, and does not commit by itself', async (_, optionsWith, message) => {
  const { store, client } = await application();
  await expect(store.append('orders', batchesOf('a'), optionsWith(client) as never)).rejects.toThrow(message);
  expect(await store.listTopics()).toEqual([]);
});

it('the store works at READ COMMITTED in a database whose default is SERIALIZABLE', async () => {
  const url = await server.createDatabase(newName());
  await query(url, `ALTER DATABASE ${databaseOf(url)} SET default_transaction_isolation = serializable`);
  const store = await storeAt(url);
  await query(
    url,
    `CREATE TABLE public.levels (level text);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
      BEGIN INSERT INTO public.levels VALUES (current_setting('transaction_isolation')); RETURN NULL; END $$;
    CREATE TRIGGER note AFTER INSERT ON isthmus.runs EXECUTE FUNCTION note()`,
  );
  await writeTo(store, 'orders', 'own');
  await store.transaction('orders', (topic) => topic.append(0, batchesOf('copy'), 'east'));
  expect(await textsIn(store, 'orders')).toEqual(['own', 'copy']);
  expect(await query(url, 'TABLE levels')).toEqual([{ level: 'read committed' }, { level: 'read committed' }]);
});

it('onCopies gives way to an application that has its row and then appends to its topic', async () => {
  let tries = 0;
  const { url, store, client, append } = await application({
    onCopies(connection) {
      tries++;
      return connection.query('UPDATE customers SET orders = orders + 1');
    },
  });
  await query(url, 'CREATE TABLE customers AS SELECT 0 AS orders');
  await writeTo(store, 'orders', 'first');
  await client.query('BEGIN; SELECT FROM customers FOR UPDATE');
  const copying = store.transaction('orders', (topic) => topic.append(0, batchesOf('copy'), 'east'));
  // From its second try on, the copy has the lock of the topic.
  await expect.poll(() => tries).toBeGreaterThan(2);
  await append('orders', 'own');
  await client.query('COMMIT');
  await copying;
  expect(await textsIn(store, 'orders')).toEqual(['first', 'own', 'copy']);
  expect(await query(url, 'TABLE customers')).toEqual([{ orders: 1 }]);
});
