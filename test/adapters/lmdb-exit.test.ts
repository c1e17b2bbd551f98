import { spawnSync } from 'node:child_process';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { expect, it } from 'vitest';
import { storeFolder } from '../support/lmdb.js';

const KILLED = 'cannot exit during an LMDB write';
const IMPORTS = `
  import { lmdbStorage, openStore } from './src/adapters/lmdb/index.ts';
  import { createLayout } from './src/core/layout/index.ts';`;
const ON_STORAGE = `
  const storage = await lmdbStorage(process.argv[1]);
  const write = (value) => storage.update(['a'], () => ({ puts: [{ key: 'a', value }], deletes: [], appends: [], trims: [] }));`;
const ON_STORE = `
  const store = await openStore(process.argv[1]);
  const write = (topic) => store.topic({ topic, cluster: 'a', layout: createLayout({ segments: 1, nowMs: 1 }) });`;
/** lmdb-js starts its thread in an immediate, so this ending comes right after that start. */
const duringWrite = (ending: string) => `write('open'); process.nextTick(() => setImmediate(() => { ${ending}; }));`;

function run(folder: string, opening: string, ending: string) {
  const script = `${IMPORTS} ${opening} await write('confirmed'); ${ending}`;
  const args = ['--import', 'tsx', '--input-type=module', '--eval', script, folder];
  return spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 60_000 });
}

it('an uncaught error during a write is printed and ends the process, and the next process can write', async () => {
  const folder = storeFolder().path;
  const { signal, stderr } = run(folder, ON_STORAGE, duringWrite('throw new Error("a bug")'));
  expect([signal, stderr]).toEqual(['SIGKILL', expect.stringMatching(`Error: a bug[^]*${KILLED}`)]);
  const storage = await lmdbStorage(folder);
  await storage.update(['b'], () => ({ puts: [{ key: 'b', value: 'next' }], deletes: [], appends: [], trims: [] }));
  expect(await storage.get(['a', 'b'])).toEqual(['confirmed', 'next']);
  await storage.close();
});

it('process.exit during a write of openStore ends the process', () => {
  const { signal, stderr } = run(storeFolder().path, ON_STORE, duringWrite('process.exit(3)'));
  expect([signal, stderr]).toEqual(['SIGKILL', expect.stringContaining(KILLED)]);
});

it('a process keeps its exit code if its write has not begun', () => {
  const { status, stderr } = run(storeFolder().path, ON_STORAGE, 'write("open"); process.exit(3);');
  expect([status, stderr.includes(KILLED)]).toEqual([3, false]);
});
