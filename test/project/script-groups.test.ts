import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { GROUPS } from '../../scripts/groups/choices.js';
import { read, root } from './manual.js';

function call(args: readonly string[], env = process.env) {
  const options = { cwd: root, env, encoding: 'utf8' } as const;
  return spawnSync(process.execPath, ['--import', 'tsx', 'scripts/groups/main.ts', ...args], options);
}

it.each(Object.entries(GROUPS))('package.json has the group %s, whose files exist', (group, choices) => {
  expect(JSON.parse(read('package.json')).scripts[group]).toBe(`node --import tsx scripts/groups/main.ts ${group}`);
  const files = Object.values(choices).flatMap(({ command }) => command.match(/\S+\.(ts|mjs|cjs|json)\b/g) ?? []);
  expect(files.filter((file) => !existsSync(join(root, file)))).toEqual([]);
});

it.each([
  ['no choice', [], /^npm run check -- CHOICE/],
  ['a wrong choice', ['toString'], /^"toString" is no choice of check\n/],
])('a call with %s lists the choices, and fails', (_, args, start) => {
  const { status, stderr } = call(['check', ...args]);
  expect([status, stderr]).toEqual([2, expect.stringMatching(start)]);
  expect(stderr.match(/(?<=^ {2})\S+/gm)).toEqual(Object.keys(GROUPS.check));
});

it('a choice gets the arguments of the call unchanged, and its exit code is that of the call', () => {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-groups-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'tsc'), '#!/bin/sh\nprintf "%s\\n" "$@"\nexit 7\n', { mode: 0o755 });
  const args = ['a drill', "^kill|it's $HOME *", ''];
  const { status, stdout } = call(['check', 'types', ...args], {
    ...process.env,
    PATH: `${folder}${delimiter}${process.env.PATH}`,
  });
  expect([status, stdout]).toEqual([7, `${['--noEmit', ...args].join('\n')}\n`]);
});
