/** The library leaves the process to its host. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { expect, it, onTestFinished } from 'vitest';

const TOUCHES_PROCESS =
  /child_process|node:cluster|process\.(on|once|addListener|exit|exitCode|kill|abort|chdir)\b(?!`)/;

it('only the command starts processes, sends signals, listens to the process or ends it', () => {
  const files = readdirSync('src', { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'));
  const found = files.filter((file) => {
    const text = readFileSync(`src/${file}`, 'utf8');
    // An exit listener keeps no process alive and swallows no signal. This one prevents a crash in lmdb.
    const isExcused = file === join('platform', 'lmdb-folder', 'thread.ts');
    return TOUCHES_PROCESS.test(isExcused ? text.replace("process.on('exit', ", '') : text);
  });
  expect(new Set(found.map((file) => file.split(/[/\\]/, 2).join('/')))).toEqual(new Set(['pulsar/cli']));
});

it('failing storages and callbacks cause no unhandled rejection, and no timer or listener is left after a stop', async () => {
  const flags = ['--conditions', 'development', '--import', 'tsx', 'test/support/failing-host.ts'];
  const { stdout } = await promisify(execFile)(process.execPath, flags);
  expect(JSON.parse(stdout)).toEqual({ listeners: [], timers: [] });
});

it('all LMDB folders share one exit listener, which goes with the last close', async () => {
  const home = mkdtempSync(join(tmpdir(), 'isthmus-guest-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const listeners = () => process.eventNames().flatMap((name) => process.listeners(name as 'exit').map(() => name));
  const before = listeners().map(String).sort();
  for (let round = 0; round < 2; round++) {
    const storages = [await lmdbStorage(join(home, 'a')), await lmdbStorage(join(home, 'b'))];
    for (const storage of storages) {
      expect(listeners().map(String).sort()).toEqual([...before, 'exit'].sort());
      await storage.close();
    }
    expect(listeners().map(String).sort()).toEqual(before);
  }
});
