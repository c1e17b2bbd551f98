import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createLayout } from 'isthmus';
import { type LmdbStorage, lmdbStorage, openStore } from 'isthmus/adapters/lmdb';
import { testBrokerStorage } from 'isthmus/testing';
import { afterAll, describe, expect, it } from 'vitest';
import { intercepted, testPortsOn } from '../../support/storage.js';

const NOTHING = { puts: [], deletes: [], appends: [], trims: [] };
const parent = mkdtempSync(join(tmpdir(), 'isthmus-lmdb-'));
afterAll(() => rmSync(parent, { recursive: true, force: true }));
const newFolder = () => mkdtempSync(join(parent, 'storage.'));

async function setup() {
  const folder = newFolder();
  const opened: LmdbStorage[] = [];
  const reopen = async () => opened[opened.push(await lmdbStorage(folder)) - 1] as LmdbStorage;
  const teardown = async () => void (await Promise.all(opened.map((storage) => storage.close())));
  return { ...intercepted(await reopen()), reopen, teardown, patienceMs: 20_000 };
}

describe('the storage on LMDB', () => testBrokerStorage(setup, it));
describe('a broker on LMDB', () => testPortsOn(setup, it));

it('an update of which one write fails stores nothing, and a closed storage rejects', async () => {
  const storage = await lmdbStorage(newFolder());
  const puts = ['a', 'x'.repeat(5_000)].map((key) => ({ key, value: '1' }));
  await expect(storage.update(['a'], () => ({ ...NOTHING, puts }))).rejects.toThrow();
  expect(await storage.get(['a'])).toEqual([undefined]);
  await storage.close();
  await expect(storage.get(['a'])).rejects.toMatchObject({ code: 'invalidState' });
});

it('the updates of two processes on one folder take turns, and each process reads those of the other', async () => {
  const folder = newFolder();
  const storage = await lmdbStorage(folder);
  const count = `for (let i = 0; i < 100; i++) await storage.update(['n'], ([n = '0']) => ({ ...${JSON.stringify(NOTHING)}, puts: [{ key: 'n', value: String(Number(n) + 1) }] }));`;
  const script = `import { lmdbStorage } from './src/adapters/lmdb/index.ts'; const storage = await lmdbStorage(process.argv[1]); ${count} await storage.close();`;
  let isRunning = true;
  const other = promisify(execFile)(process.execPath, ['--import', 'tsx', '--input-type=module', '-e', script, folder]);
  const ended = other.finally(() => {
    isRunning = false;
  });
  let own = 0;
  for (; isRunning; own++) {
    await storage.update(['n'], ([n = '0']) => ({ ...NOTHING, puts: [{ key: 'n', value: String(Number(n) + 1) }] }));
  }
  await ended;
  expect(await storage.get(['n'])).toEqual([String(own + 100)]);
  await storage.close();
}, 120_000);

it('a folder of openStore and a folder of lmdbStorage each refuse the other function, and keep their data', async () => {
  const [old, current] = [newFolder(), newFolder()];
  const store = await openStore(old);
  await store.topic({ topic: 'orders', cluster: 'a', layout: createLayout({ segments: 2, nowMs: 1 }) });
  await store.close();
  await (await lmdbStorage(current)).close();
  await expect(lmdbStorage(old)).rejects.toThrow('it has the topics of `openStore`');
  await expect(openStore(current)).rejects.toMatchObject({ code: 'invalidArgument' });
  const again = await openStore(old);
  expect((await again.topic({ topic: 'orders', cluster: 'a' })).layout.active).toHaveLength(2);
  await again.close();
  await (await lmdbStorage(current)).close();
});
