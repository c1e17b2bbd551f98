/** The file of the ready store on SQLite: its life, its mode, its locks, and files that are no store. */

import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { setTimeout as sleep } from 'node:timers/promises';
import { deleteTopic } from 'isthmus/replication';
import { openSqliteStore } from 'isthmus/replication/sqlite';
import { expect, it } from 'vitest';
import { blocksOf } from '../../project/manual.js';
import { modesIn, useUsualUmask } from '../../support/file-modes.js';
import { numbered, readAll, textsIn } from '../ready-store/batches.js';
import { lifeOf, writeTo } from '../ready-store/cluster.js';
import { copyOnline, newFile, storeIn } from './stage.js';

function execute(file: string, statements: string): void {
  using database = new DatabaseSync(file);
  database.exec(statements);
}

async function createStore(file: string): Promise<void> {
  const store = await storeIn(file);
  await writeTo(store, 'orders', ...numbered('order', 100));
  await store.close();
}

it('stores that open a missing file at once share one life and one log, also through a symbolic link', async () => {
  const file = newFile();
  const stores = await Promise.all([1, 2, 3].map(() => storeIn(file)));
  const link = newFile();
  symlinkSync(file, link);
  stores.push(await storeIn(link));
  const writes = await Promise.all(stores.map((store) => writeTo(store, 'orders', 'order')));
  expect(new Set(writes.map(({ life }) => life)).size).toBe(1);
  for (const store of stores) expect(await textsIn(store, 'orders')).toHaveLength(4);
});

it('an online backup keeps the life, and each restore of that backup gives all stores one new life', async () => {
  const [file, copy] = [newFile(), newFile()];
  const [first, second] = [await storeIn(file), await storeIn(file)];
  const lives = [(await writeTo(first, 'orders', 'order')).life];
  await copyOnline(file, copy);
  expect(await lifeOf(first)).toBe(lives[0]);
  for (let i = 0; i < 3; i++) {
    await copyOnline(copy, file);
    lives.push((await writeTo(first, 'orders', 'order')).life);
    expect(await lifeOf(second)).toBe(lives.at(-1));
  }
  expect(new Set(lives).size).toBe(4);
  expect((await readAll(first, 'orders')).map(({ life }) => life)).toEqual([lives[0], lives[3]]);
});

it.skipIf(process.platform === 'win32').each([
  ['a new file', async () => undefined],
  ['a restored file with a wider mode', (file: string) => createStore(file).then(() => chmodSync(file, 0o644))],
])('only the owner can read %s and its side files', async (_, prepare) => {
  useUsualUmask();
  const file = newFile();
  await prepare(file);
  await writeTo(await storeIn(file), 'orders', 'order');
  const modes = { 'store.db': '600', 'store.db-lock': '600', 'store.db-shm': '600', 'store.db-wal': '600' };
  expect(modesIn(dirname(file))).toEqual(modes);
});

it.each<[string, (file: string) => unknown, RegExp]>([
  ['a text', (file) => writeFileSync(file, 'no database\n'.repeat(100)), /not a database/],
  ['the database of another program', (file) => execute(file, 'CREATE TABLE topics (name TEXT)'), /another program/],
  ['a store that is cut off', (file) => createStore(file).then(() => truncateSync(file, 20_000)), /malformed/],
  [
    'a store of a later version',
    (file) => createStore(file).then(() => execute(file, 'PRAGMA user_version = 99')),
    /99/,
  ],
  [
    'a store without one of its tables',
    (file) => createStore(file).then(() => execute(file, 'DROP TABLE runs')),
    /runs/,
  ],
])('%s is refused with the name of the file, and stays unchanged', async (_, prepare, reason) => {
  const file = newFile();
  await prepare(file);
  const contents = () => ({
    files: readdirSync(dirname(file)),
    bytes: readFileSync(file, 'base64'),
    modes: modesIn(dirname(file)),
  });
  const before = contents();
  const opening = storeIn(file);
  await expect(opening).rejects.toMatchObject({ code: 'invalidState', message: expect.stringMatching(reason) });
  await expect(opening).rejects.toThrow('store.db');
  expect(contents()).toEqual(before);
});

it('a folder, and a file in a missing folder, are refused with their names', async () => {
  const folder = newFile();
  mkdirSync(folder);
  for (const path of [folder, join(folder, 'missing', 'store.db')]) {
    await expect(openSqliteStore(path)).rejects.toMatchObject({
      code: 'invalidState',
      message: expect.stringContaining('store.db'),
    });
  }
});

it.each(['', ':memory:', undefined])('%o as the file is refused', async (file) => {
  await expect(openSqliteStore(file as string)).rejects.toMatchObject({ code: 'invalidArgument' });
});

// The holder is in this process. So a store that blocked the event loop would never see the commit.
it('an append waits for the write lock of another connection, while timers and reads go on', async () => {
  const file = newFile();
  const store = await storeIn(file);
  await writeTo(store, 'orders', 'first');
  using holder = new DatabaseSync(file);
  holder.exec('BEGIN IMMEDIATE');
  const waiting = writeTo(store, 'orders', 'second');
  await sleep(20);
  expect(await textsIn(store, 'orders')).toEqual(['first']);
  holder.exec('COMMIT');
  await waiting;
  expect(await textsIn(store, 'orders')).toEqual(['first', 'second']);
});

it('an append fails if the write lock stays for timeoutMs, and stores nothing later', async () => {
  const file = newFile();
  const store = await storeIn(file, { timeoutMs: 100 });
  using holder = new DatabaseSync(file);
  holder.exec('BEGIN IMMEDIATE');
  await expect(writeTo(store, 'orders', 'late')).rejects.toThrow(/locked .* 100 ms/);
  holder.exec('COMMIT');
  await writeTo(store, 'orders', 'next');
  expect(await textsIn(store, 'orders')).toEqual(['next']);
});

it('the rows of a deleted topic leave the file', async () => {
  const file = newFile();
  const store = await storeIn(file);
  await store.append('orders', Array(20).fill(new Uint8Array(2 ** 20)));
  await deleteTopic(store, 'orders');
  await store.close();
  using database = new DatabaseSync(file);
  expect(database.prepare('SELECT 1 FROM runs UNION ALL SELECT 1 FROM logs').all()).toEqual([]);
});

it('a misspelled option is refused', async () => {
  const store = await storeIn(newFile());
  const misspelled = { replication: 'none', keepMs: 0, consumedUpto: () => undefined } as const;
  await expect(store.deleteOldBatches(misspelled)).rejects.toThrow('the name of an option is "consumedUpto"');
  await expect(store.read('orders', { afer: 1 } as never)).rejects.toThrow('must be one of after,');
  await expect(openSqliteStore(newFile(), { timeout: 1 } as never)).rejects.toThrow('"timeout"');
});

it("the manual's backup is private, is refused beside the log of a crashed process, and opens after the advised step", async () => {
  useUsualUmask();
  const [file, saved, restored] = [newFile(), newFile(), newFile()];
  const store = await storeIn(file);
  await writeTo(store, 'orders', ...numbered('old', 5_000));
  const listing = blocksOf('docs/library/ready-stores.md', 'ts').find(({ text }) => text.includes('VACUUM INTO'));
  const { backUp } = await import(
    `data:text/javascript,${encodeURIComponent(stripTypeScriptTypes(listing?.text ?? ''))}`
  );
  backUp(file, saved);
  if (process.platform !== 'win32') expect(modesIn(dirname(saved))).toEqual({ 'store.db': '600' });

  await writeTo(store, 'orders', ...numbered('new', 5_000));
  execute(file, 'PRAGMA wal_checkpoint(TRUNCATE)');
  await writeTo(store, 'orders', 'last');
  copyFileSync(`${file}-wal`, `${restored}-wal`);
  copyFileSync(saved, restored);
  for (let i = 0; i < 2; i++) await expect(openSqliteStore(restored)).rejects.toThrow(`delete ${restored}-wal and`);

  for (const suffix of ['-wal', '-shm']) rmSync(`${restored}${suffix}`, { force: true });
  expect(await textsIn(await storeIn(restored), 'orders')).toEqual(numbered('old', 5_000));
});
