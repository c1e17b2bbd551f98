/**
 * `npm run test:more -- random`: runs the test files that have random cases, with their full numbers, and each simulated world. Each run has a
 * new seed. `npm run test:more -- random SEED` repeats a run.
 */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The modules through which a test gets the seed or the number of its cases. */
const RANDOM = /fast-check|\/(testing|simulator)\b|\/cases\.js/;
const PROJECTS = ['quick', 'slow', 'heavy', 'mocked'].map((name) => `--project=${name}`);
const SIMULATIONS = [
  '--seeds 300',
  ...['move', 'cutover', 'restore'].map((scenario) => `--seeds 100 --scenario ${scenario}`),
  ...['--supervisor', '--supervisor --sleep', '--health'].map((world) => `--seeds 10 ${world}`),
];

const seed = process.argv[2] ?? String(randomInt(1, 2 ** 30));
if (!/^[1-9]\d{0,9}$/.test(seed)) {
  console.error(`the seed is "${seed}": it must be a positive integer of at most 10 digits`);
  process.exit(2);
}
console.log(`seed ${seed}`);

const env = { ...process.env, ISTHMUS_SEED: seed, ISTHMUS_CASES: 'all' };
const run = (command, args) => spawnSync(command, args, { stdio: 'inherit', env }).status === 0;

const isGood = [
  run('npx', ['vitest', 'run', ...PROJECTS, ...randomTests(new URL('../../test/', import.meta.url))]),
  ...SIMULATIONS.map((options) =>
    run('npx', ['tsx', 'scripts/seeds/simulate.ts', ...options.split(' '), '--first', seed]),
  ),
  run('npx', ['tsx', 'test/world/main.ts', '--seeds', '300', '--first', seed, '--all']),
  run('npx', ['tsx', 'test/world/main.ts', '--standby', '--seeds', '100', '--first', seed, '--all']),
].every(Boolean);
console.log(
  isGood ? `no violation with seed ${seed}` : `VIOLATION with seed ${seed}: npm run test:more -- random ${seed}`,
);
process.exitCode = isGood ? 0 : 1;

function randomTests(folder) {
  const names = readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.test.ts'));
  const files = names.map((name) => new URL(name.replaceAll('\\', '/'), folder));
  return files.filter((file) => isRandom(file, folder, new Set())).map((file) => fileURLToPath(file));
}

/** True if a file imports one of those modules, itself or through other files of the folder. */
function isRandom(file, folder, seen) {
  if (seen.has(file.href) || !file.href.startsWith(folder.href) || !existsSync(file)) return false;
  seen.add(file.href);
  return [...readFileSync(file, 'utf8').matchAll(/(?:from |import\()'([^']+)'/g)].some(
    ([, name]) =>
      RANDOM.test(name) ||
      (name.startsWith('.') && isRandom(new URL(name.replace(/\.js$/, '.ts'), file), folder, seen)),
  );
}
