import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import Database from 'better-sqlite3';
import { testBrokerStorage } from 'isthmus/testing';
import { expect, it, onTestFinished } from 'vitest';
import { openDatabase } from '../../../examples/forwarding/proxy/database.js';
import { sqliteStorage } from '../../../examples/supervisor/sqlite-broker/storage.js';
import { freePort } from '../../../scripts/free-ports.js';
import { modesIn, useUsualUmask } from '../../support/file-modes.js';
import { runKilledBrokers } from '../../support/killed-brokers/run.js';

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-sqlite-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

testBrokerStorage(() => {
  const file = join(newFolder(), 'east.db');
  let step: () => unknown = () => undefined;
  // better-sqlite3 calls `verbose` before each statement, and fails the statement if it throws.
  const storage = sqliteStorage(file, new Database(file, { verbose: () => void step() }));
  const intercept = (next: typeof step) => {
    step = next;
  };
  return { storage, reopen: () => sqliteStorage(file), intercept };
}, it);

it.each<[string, (file: string) => Promise<unknown>]>([
  ['the storage', async (file) => sqliteStorage(file)],
  [
    'the proxy',
    async (file) => (await openDatabase(file)).transaction((query) => query('CREATE TABLE items (id TEXT)')),
  ],
])('only the owner can read the new SQLite files of %s', async (_, create) => {
  useUsualUmask();
  const folder = newFolder();
  await create(join(folder, 'east.db'));
  expect(modesIn(folder)).toEqual({ 'east.db': '600', 'east.db-shm': '600', 'east.db-wal': '600' });
});

it('the example replicates 10,000 messages, and ends by itself', async () => {
  const ports = await Promise.all([freePort(), freePort()]);
  const program = ['--import', 'tsx', 'examples/supervisor/sqlite-broker/main.ts', ...ports.map(String)];
  const output = await promisify(execFile)(process.execPath, program);
  expect(output).toEqual({ stdout: '10000 messages have arrived on west\n', stderr: '' });
}, 120_000);

it('two clusters on SQLite deliver each message once and in order, through splits and kills', async () => {
  await runKilledBrokers({ place: newFolder(), processesPerCluster: 1, messages: 10_000, kills: 4 });
}, 400_000);
