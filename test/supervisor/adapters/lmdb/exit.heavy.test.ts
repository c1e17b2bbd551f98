/** An application that uses LMDB ends as it chooses, keeps its confirmed writes, and leaves the folder to the next process. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { build } from 'tsup';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { USERS, type UserName } from '../../../support/lmdb-users.js';

const home = mkdtempSync(join(tmpdir(), 'isthmus-exit-'));
const newFolder = () => mkdtempSync(join(home, 'data-'));

beforeAll(async () => {
  symlinkSync(resolve('node_modules'), join(home, 'node_modules'));
  const entry = { host: 'test/support/lmdb-host.ts' };
  // A minified CommonJS bundle has no files of the package, and no `import.meta`.
  await build({ config: false, entry, outDir: home, format: 'cjs', minify: true, silent: true, target: 'node26' });
}, 120_000);
afterAll(() => rmSync(home, { recursive: true, force: true }));

function start(user: UserName, ending: string, folder: string, { before = '', flags = [] as string[] } = {}) {
  const command = [process.execPath, ...flags, join(home, 'host.cjs'), user, ending, folder];
  const child = spawn('bash', ['-c', `${before} exec "$0" "$@"`, ...command]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const printed = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) child[name].on('data', (text) => (printed[name] += text));
  const ended = once(child, 'close').then(([code, signal]) => {
    return { end: code ?? signal, confirmed: printed.stdout.match(/^\d+$/gm)?.length ?? 0, ...printed };
  });
  return { printed, ended };
}

/** Returns the number of stored writes, after it has shown that the folder takes another one. */
async function storedIn(user: UserName, folder: string): Promise<number> {
  const next = await USERS[user](folder);
  await next.write(0);
  const count = await next.count();
  await next.close();
  return count - 1;
}

describe.skipIf(process.platform === 'win32').each(Object.keys(USERS) as UserName[])('%s', (user) => {
  it.each([
    ['returns without closing', 0, /^0\n$/],
    ['exits', 3, /^0\n(do_write error .*\n)?$/],
    ['throws', 1, /Error: a bug/],
    ['has a slow exit listener', 3, /timed-out/],
    ['is killed', 'SIGKILL', /\n20\n/],
    ['terminates its worker', 0, /\n20\n/],
  ])('an application that %s ends with %s, and its confirmed writes are stored', async (ending, expected, output) => {
    const folder = newFolder();
    const { end, confirmed, stdout, stderr } = await start(user, ending, folder).ended;
    expect([end, stdout + stderr]).toEqual([expected, expect.stringMatching(output)]);
    expect(stderr).not.toContain('block the event loop');
    expect([confirmed, confirmed + 1]).toContain(await storedIn(user, folder));
  });

  it('on a full disk, a write rejects, the application goes on, and its confirmed writes are stored', async () => {
    const folder = newFolder();
    const { end, confirmed, stdout } = await start(user, 'fills the disk', folder, { before: 'ulimit -f 1000;' }).ended;
    expect([end, stdout]).toEqual([0, expect.stringMatching(/\n20\n[\s\S]*the commit failed/)]);
    expect(await storedIn(user, folder)).toBe(confirmed);
  });

  it('an application whose event loop stands still during a write does not hold up the next process', async () => {
    const folder = newFolder();
    const { printed } = start(user, 'stands still', folder);
    await vi.waitUntil(() => printed.stdout.includes('still'), { timeout: 60_000 });
    expect([1, 2]).toContain(await storedIn(user, folder));
  });
});

it.skipIf(process.platform === 'win32')(
  'a process that is killed during a read does not make the folder grow',
  async () => {
    const folder = newFolder();
    const storage = await lmdbStorage(folder);
    onTestFinished(storage.close);
    const rewrite = async () => {
      for (let n = 0; n < 200; n++) {
        await storage.update(['a'], () => ({
          puts: [{ key: 'a', value: `${n}` }],
          deletes: [],
          appends: [],
          trims: [],
        }));
      }
      return statSync(join(folder, 'data.mdb')).size;
    };
    // The first send reserves room in the file, whether or not its process is killed.
    expect((await start('lmdbStorage', 'returns without closing', folder).ended).end).toBe(0);
    const before = await rewrite();
    expect((await start('lmdbStorage', 'is killed during a read', folder).ended).end).toBe('SIGKILL');
    expect(await rewrite()).toBeLessThan(before + 200_000);
  },
);

it.skipIf(process.platform === 'win32')(
  'without threads, an application gets a warning, and its writes are stored',
  async () => {
    const folder = newFolder();
    const noThreads = `data:text/javascript,import t from 'node:worker_threads'; t.Worker = function () { throw new Error('no') }`;
    const flags = ['--import', noThreads];
    const { end, stderr } = await start('lmdbStorage', 'returns without closing', folder, { flags }).ended;
    expect([end, stderr]).toEqual([
      0,
      expect.stringContaining('block the event loop, because no thread can do them: no'),
    ]);
    expect(await storedIn('lmdbStorage', folder)).toBe(1);
  },
);

it.skipIf(process.platform === 'win32')(
  'an exit in the middle of a large update stores all of it or nothing',
  async () => {
    const folder = newFolder();
    await start('lmdbStorage', 'exits during a large write', folder).ended;
    const storage = await lmdbStorage(folder);
    onTestFinished(storage.close);
    const [first, last] = await storage.get(['0', '99999']);
    expect(first).toBe(last);
  },
);

it.skipIf(process.platform === 'win32')('large writes on a full disk do not crash the application', async () => {
  const ending = 'keeps making large writes on a full disk';
  const { end, stderr } = await start('lmdbStorage', ending, newFolder(), { before: 'ulimit -f 100000;' }).ended;
  expect([end, stderr]).toEqual([0, expect.stringContaining('File too large')]);
});

// Without the exit listener, some of these exits crash on Node 26.
it.skipIf(process.platform === 'win32')(
  'each of 40 exits between and during writes has its own exit code',
  async () => {
    for (let run = 0; run < 40; run++) {
      const folder = newFolder();
      const { end, confirmed } = await start('lmdbStorage', 'exits at a random moment', folder).ended;
      expect(end).toBe(3);
      expect([confirmed, confirmed + 1]).toContain(await storedIn('lmdbStorage', folder));
    }
  },
);
