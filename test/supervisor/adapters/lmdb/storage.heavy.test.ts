import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type LmdbStorage, lmdbStorage } from 'isthmus/adapters/lmdb';
import { testBrokerStorage } from 'isthmus/testing';
import { afterAll, describe, expect, it } from 'vitest';
import { intercepted, testPortsOn } from '../../../support/storage.js';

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
  const script = `import { lmdbStorage } from './src/supervisor/adapters/lmdb/index.ts'; const storage = await lmdbStorage(process.argv[1]); ${count} await storage.close();`;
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

const append = (storage: LmdbStorage, log: string, index: number, bytes: Uint8Array) =>
  storage.update([log], () => ({ ...NOTHING, appends: [{ log, index, bytes }] }));
const PLENTY = { maxEntries: 10_000, maxBytes: 1e9 };

it('entries that a read has returned do not change when other entries are stored and read', async () => {
  const storage = await lmdbStorage(newFolder());
  const sizes = [1, 100, 3_000, 20_000, 100_000, 1_000_000];
  for (const [i, size] of sizes.entries()) await append(storage, 'a', i, new Uint8Array(size).fill(i));
  const entries = await storage.read('a', 0, PLENTY);
  for (let i = 0; i < 50; i++) {
    await append(storage, 'b', i, new Uint8Array(30_000).fill(99));
    await storage.read('b', i, PLENTY);
  }
  expect(entries.map(({ bytes }) => bytes.length)).toEqual(sizes);
  for (const [i, { bytes }] of entries.entries()) expect(bytes.every((byte) => byte === i)).toBe(true);
  await storage.close();
});

it('an update that has begun before `close` is stored, and a later one is refused', async () => {
  const folder = newFolder();
  const storage = await lmdbStorage(folder);
  const [stored, closing] = [append(storage, 'a', 0, Uint8Array.of(1)), storage.close()];
  await expect(append(storage, 'a', 1, Uint8Array.of(2))).rejects.toThrow(/is closed/);
  await Promise.all([stored, closing]);
  const again = await lmdbStorage(folder);
  expect((await again.read('a', 0, PLENTY)).map(({ index }) => index)).toEqual([0]);
  await again.close();
});
