/** Continues with the tables that a release has written. test/fixtures/releases/write-storage.mjs says what they contain. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { openPostgresStorage } from 'isthmus/adapters/postgres';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { RELEASES } from '../../../scripts/releases.js';
import { continueSample } from '../../upgrades/storage-sample.js';

it.each(RELEASES.slice(2))(
  'producers, consumers, replication, pruning and deletion continue in the tables of release %s',
  async (release) => {
    const server = await startPostgres();
    onTestFinished(server.stop);
    const admin = new pg.Client(server.url);
    await admin.connect();
    onTestFinished(() => admin.end());
    const dump = new URL(`../../fixtures/releases/${release}/postgres.sql.gz`, import.meta.url);
    await admin.query(gunzipSync(readFileSync(dump)).toString());
    const open = async (schema: string) => {
      const storage = await openPostgresStorage({ url: server.url, schema });
      onTestFinished(storage.close);
      return storage;
    };
    const { broker, stop } = await continueSample(release, await open('east'), await open('west'));
    const entries = async () => (await admin.query('SELECT FROM east.entries')).rowCount;
    await expect.poll(() => broker.openTopic('orders').prune().then(entries)).toBe(0);
    await stop();
    await broker.deleteTopic('orders');
    expect((await admin.query(`SELECT key FROM east.records WHERE key LIKE 'topic/%'`)).rows).toEqual([]);
  },
);
