/** Continues with the tables that release 851e82d6 has written. test/fixtures/releases/write-storage.mjs says what they contain. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { openPostgresStorage } from 'isthmus/adapters/postgres';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { startPostgres } from '../../scripts/postgres/server.js';
import { byKey, drain, numbered, upTo } from '../support/storage.js';
import { storagePair } from '../support/storage-pair.js';

it('producers, consumers, replication, pruning and deletion continue in the tables of release 851e82d6', async () => {
  const server = await startPostgres();
  onTestFinished(server.stop);
  const admin = new pg.Client(server.url);
  await admin.connect();
  onTestFinished(() => admin.end());
  await admin.query(
    gunzipSync(readFileSync(new URL('../fixtures/releases/851e82d6/postgres.sql.gz', import.meta.url))).toString(),
  );
  const side = async (schema: string) => {
    const storage = await openPostgresStorage({ url: server.url, schema });
    onTestFinished(storage.close);
    return { storage };
  };
  const { east, west, start, stop } = await storagePair(await side('east'), await side('west'));
  onTestFinished(stop);
  const topic = east.broker.openTopic('orders');
  for (const sequence of [3, 4]) await topic.producer('app').send(numbered(sequence * 50 - 50, 50), { sequence });
  expect(byKey(await drain(await topic.subscribe('billing')))).toEqual(byKey(upTo(200).slice(50)));

  start();
  const [arrived, numbers] = [await west.broker.openTopic('orders').subscribe('arrived'), [] as number[]];
  await expect.poll(async () => numbers.push(...(await drain(arrived)))).toBeGreaterThanOrEqual(200);
  expect(byKey(numbers)).toEqual(byKey(upTo(200)));
  const entries = async () => (await admin.query('SELECT FROM east.entries')).rowCount;
  await expect.poll(() => topic.prune().then(entries)).toBe(0);
  await stop();
  await east.broker.deleteTopic('orders');
  expect((await admin.query(`SELECT key FROM east.records WHERE key LIKE 'topic/%'`)).rows).toEqual([]);
});
