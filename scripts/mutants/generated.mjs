/**
 * Mutation testing: changes the code in many places and reports the changes that no test notices. `npm run mutation -- modules/ring`
 * tests a folder, `npm run mutation -- modules/layout/mutate` a single file. It runs the tests of that folder, or of the nearest
 * folder above it that has tests. Code that has not changed since the last run is not tested again. `npm run mutation -- modules`
 * tests the five modules with their vectors alone, and `npm run mutation -- laws` measures the published laws.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

const [target = '', ...options] = process.argv.slice(2);
if (target === 'modules') {
  const run = spawnSync('npx', ['stryker', 'run', 'scripts/vectors/stryker.json', ...options], {
    stdio: 'inherit',
  });
  process.exit(run.status ?? 1);
}
if (target === 'laws')
  process.exit(spawnSync('npx', ['tsx', 'scripts/laws/main.ts', ...options], { stdio: 'inherit' }).status ?? 1);
const path = `src/${target}`;
const isFolder = target !== '' && existsSync(path) && statSync(path).isDirectory();
let folder = isFolder ? target : dirname(target);
while (!existsSync(`test/${folder}`)) folder = dirname(folder);
if (!(isFolder || existsSync(`${path}.ts`)) || folder === '.') {
  console.error(
    `expected modules, laws, a folder of src that has tests, such as modules/ring, or a file in one, such as modules/ring/hash; found ${target || 'nothing'}`,
  );
  process.exit(2);
}
const mutate = `${isFolder ? `${path}/**/*` : path}.ts,!src/**/index.ts`;
const incremental = `node_modules/.cache/mutation-${folder.replaceAll('/', '-')}.json`;
const { status } = spawnSync(
  'npx',
  ['stryker', 'run', '--mutate', mutate, '--incrementalFile', incremental, ...options],
  { stdio: 'inherit', env: { ...process.env, ISTHMUS_ROOM: folder } },
);
process.exit(status ?? 1);
