/**
 * `npm run test:random`: runs the test files that have random cases, with their full numbers, and 300 simulations. The seed comes
 * from the content of `src`, so each change of the source gets new cases, and everybody with the same source gets the same ones.
 * `npm run test:random -- SEED` takes another seed.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The modules through which a test gets the seed or the number of its cases. */
const RANDOM = /fast-check|\/(testing|simulator)\b|\/cases\.js/;

const seed = process.argv[2] ?? String(seedOf(new URL('../src/', import.meta.url)));
if (!/^[1-9]\d{0,9}$/.test(seed)) {
  console.error(`the seed is "${seed}": it must be a positive integer of at most 10 digits`);
  process.exit(2);
}
console.log(`seed ${seed}`);

const env = { ...process.env, ISTHMUS_SEED: seed, ISTHMUS_CASES: 'all' };
const run = (command, args) => spawnSync(command, args, { stdio: 'inherit', env }).status === 0;

const isGood = [
  run('npx', ['vitest', 'run', ...randomTests(new URL('../test/', import.meta.url))]),
  run('npx', ['tsx', 'scripts/simulate.ts', '--seeds', '300', '--first', seed]),
].every(Boolean);
console.log(isGood ? `no violation with seed ${seed}` : `VIOLATION with seed ${seed}: npm run test:random -- ${seed}`);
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

/** A number from 1 to 2^30 that depends on the names and the content of the TypeScript files in a folder. */
function seedOf(folder) {
  const names = readdirSync(folder, { recursive: true }).map((name) => name.replaceAll('\\', '/'));
  const hash = createHash('sha256');
  for (const name of names.filter((one) => one.endsWith('.ts')).sort()) {
    hash.update(name).update(readFileSync(new URL(name, folder)));
  }
  return 1 + (hash.digest().readUInt32BE() >>> 2);
}
