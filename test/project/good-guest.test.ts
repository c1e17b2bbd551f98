/** The library leaves the process to its host. */
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const TOUCHES_PROCESS =
  /child_process|node:cluster|process\.(on|once|addListener|exit|exitCode|kill|abort|chdir)\b(?!`)/;

it('only the command starts processes, sends signals, listens to the process or ends it', () => {
  const files = readdirSync('src', { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'));
  const found = files.filter((file) => TOUCHES_PROCESS.test(readFileSync(`src/${file}`, 'utf8')));
  expect(new Set(found.map((file) => file.split(/[/\\]/)[0]))).toEqual(new Set(['cli']));
});

it('failing storages and callbacks cause no unhandled rejection, and no timer or listener is left after a stop', async () => {
  const flags = ['--conditions', 'development', '--import', 'tsx', 'test/support/failing-host.ts'];
  const { stdout } = await promisify(execFile)(process.execPath, flags);
  expect(JSON.parse(stdout)).toEqual({ listeners: [], timers: [] });
});
