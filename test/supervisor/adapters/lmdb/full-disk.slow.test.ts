/** A broker on LMDB recovers from a full disk by itself. A limit on the size of files stands for the disk. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { build } from 'tsup';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { installRelease, LAST_RELEASE, type Release } from '../../../../scripts/releases.js';
import type { Round } from '../../../support/lmdb-full-disk.js';
import { brokerOn, drain, numbered, upTo } from '../../../support/storage.js';

const home = mkdtempSync(join(tmpdir(), 'isthmus-full-'));
const newFolder = () => mkdtempSync(join(home, 'data-'));
const fileBytes = (folder: string) => statSync(join(folder, 'data.mdb')).size;

beforeAll(async () => {
  symlinkSync(resolve('node_modules'), join(home, 'node_modules'), 'junction');
  const entry = { host: 'test/support/lmdb-full-disk.ts' };
  const outExtension = () => ({ js: '.mjs' });
  await build({ config: false, entry, outDir: home, format: 'esm', outExtension, silent: true, target: 'node26' });
}, 120_000);
afterAll(() => rmSync(home, { recursive: true, force: true }));

async function run(folder: string, diskKiB: number, bytes: number, producers: number): Promise<Round[]> {
  const command = [process.execPath, join(home, 'host.mjs'), folder, `${bytes}`, `${producers}`];
  const { stdout } = await promisify(execFile)('bash', ['-c', `ulimit -f ${diskKiB} && exec "$0" "$@"`, ...command]);
  return JSON.parse(stdout);
}

/** A process of a release sends 50 messages of 20 kB that have the numbers from `first` on. */
async function sendOnRelease(release: Release, folder: string, first: number): Promise<void> {
  const program = `
    import { lmdbStorage } from 'isthmus/adapters/lmdb';
    import { openBroker } from 'isthmus/adapters/storage';
    const storage = await lmdbStorage(process.argv[1]);
    const topic = await (await openBroker(storage, { cluster: 'east', remotes: [] })).createTopic('orders');
    await topic.subscribe('billing');
    for (let n = ${first}; n < ${first + 50}; n++)
      await topic.producer('shop').send([{ payload: Buffer.from(String(n).padEnd(20_000)) }]);
    await storage.close();`;
  const cwd = await installRelease(release);
  await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program, folder], { cwd });
}

describe.skipIf(process.platform === 'win32')('a full disk', () => {
  it.each([
    [1, 1_000, 1_024],
    [1, 20_000, 2_048],
    [1, 1_000_000, 8_192],
    // Each message needs the pages that the last commit has freed.
    [1, 3_000_000, 5_120],
    [40, 1_000, 2_048],
    [40, 20_000, 4_096],
  ])('after %i producers of %i bytes have filled %i KiB, pruning makes room again', async (producers, bytes, kiB) => {
    const rounds = await run(newFolder(), kiB, bytes, producers);
    expect(rounds.map(({ received }) => received)).toEqual(rounds.map(({ confirmed }) => confirmed));
    for (const { confirmed } of rounds) expect(confirmed * bytes).toBeGreaterThan((kiB * 1_024) / 4);
    expect(rounds[0]?.lastError).toMatch(/the disk of the folder .* is full/);
  });

  it('a folder of 0.10.0 opens on a disk that has no room for the reserve, and can be drained', async () => {
    const folder = newFolder();
    await sendOnRelease('d57dfed1', folder, 0);
    const [first, second] = await run(folder, fileBytes(folder) / 1_024 + 128, 20_000, 1);
    expect(first).toMatchObject({ confirmed: 0, received: 50 });
    expect(second?.confirmed).toBeGreaterThan(25);
  });
});

it('the last release can write into a folder that has a reserve', async () => {
  const folder = newFolder();
  const storage = await lmdbStorage(folder);
  onTestFinished(storage.close);
  const topic = await (await brokerOn(storage)).createTopic('orders');
  await topic.producer('shop').send(numbered(0, 1));
  await sendOnRelease(LAST_RELEASE, folder, 1);
  await topic.producer('shop').send(numbered(51, 1));
  expect(await drain(await topic.subscribe('billing'))).toEqual(upTo(52));
});

it('many updates that wait for room enlarge the file only as much as they need together', async () => {
  const folder = newFolder();
  const storage = await lmdbStorage(folder);
  const bytes = new Uint8Array(10_000);
  const append = (log: string) =>
    storage.update([log], () => ({ puts: [], deletes: [], trims: [], appends: [{ log, index: 0, bytes }] }));
  await Promise.all(upTo(200).map((i) => append(`log ${i}`)));
  await storage.close();
  expect(fileBytes(folder)).toBeLessThan(3 * 200 * bytes.length);
});
