/**
 * Runs test runners and bundlers, with their default settings, in a project that has installed the packed package and its peers:
 * `node scripts/checks/check-tools.mjs PROJECT`. Their input is in `host-programs`.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import webpack from 'webpack';

const root = fileURLToPath(new URL('../..', import.meta.url));
const project = resolve(process.argv[2]);
// vitest cuts the length of this path off that of its own `dist`, and takes imports that begin with the rest, such as `ist`, for its own.
const host = join(project, 'host'.padEnd(root.length + 'node_modules/vitest/dist'.length, '-'));
const write = (name, text) => writeFileSync(join(host, name), text);
cpSync(join(root, 'scripts/checks/host-programs'), host, { recursive: true });
write('package.json', '{}');

checkRunners();
// Without that feature, Node takes the CommonJS build for `require`.
run(host, ['--no-experimental-require-module', 'two-builds.mjs'], /^hello\nhello\n$/);
const deployed = mkdtempSync(join(tmpdir(), 'isthmus-bundles-'));
try {
  await checkBundles(deployed);
} finally {
  rmSync(deployed, { recursive: true, force: true });
}
console.log('Jest, vitest, node:test, esbuild and webpack work with the package');

function checkRunners() {
  const importing = (runner) =>
    `import { test } from '${runner}'; import { register } from './tests.cjs'; register(test, (name) => import(name));`;
  write('jest.test.js', "require('./tests.cjs').register(test, require);");
  write('vitest.test.mjs', importing('vitest'));
  write('node.test.mjs', importing('node:test'));
  // The default of 5 s would make the result depend on the load of the machine.
  const patient = '--testTimeout=120000';
  // Jest needs this flag of the manual for fast-check 5. The area `peers` runs Jest without the flag, on fast-check 4.
  const withModules = ['--experimental-vm-modules', '--disable-warning=ExperimentalWarning'];
  run(
    host,
    [...withModules, join(root, 'node_modules/jest/bin/jest.js'), patient, 'jest.test'],
    /Tests: +(\d+) passed, \1 total/,
  );
  run(host, [join(root, 'node_modules/vitest/vitest.mjs'), 'run', patient, 'vitest.test'], /Tests +\d+ passed/);
  run(host, ['--test', 'node.test.mjs'], /pass [1-9]/);
}

/** The bundles run in another folder: first without any package, then with the packages and the file of the threads. */
async function checkBundles(folder) {
  const program = join(host, 'program.mjs');
  const bundles = ['esbuild.cjs', 'webpack.cjs', 'webpack.mjs'];
  await withEsbuild(program, join(folder, bundles[0]));
  for (const bundle of bundles.slice(1)) await withWebpack(program, folder, bundle);
  for (const bundle of bundles) {
    run(folder, [bundle, 'memory', 'none'], /^100 messages, 0 threads\n$/);
    run(folder, [bundle, 'memory', 'lz4'], /^codecUnavailable: .* lz4-napi\. If your program is a bundle, install/);
  }

  await withEsbuild(join(project, 'node_modules/isthmus/dist/division-worker.js'), join(folder, 'division-worker.js'));
  writeFileSync(join(folder, 'preload.cjs'), "console.log('preloaded');");
  const env = { NODE_OPTIONS: '--require ./preload.cjs' };
  // Move the packages, so that a path from the time of the build leads nowhere.
  renameSync(join(project, 'node_modules'), join(folder, 'node_modules'));
  try {
    for (const bundle of bundles) run(folder, [bundle, 'lmdb', 'lz4'], /^preloaded\n100 messages, 3 threads\n$/, env);
  } finally {
    renameSync(join(folder, 'node_modules'), join(project, 'node_modules'));
  }
}

async function withEsbuild(entry, outfile) {
  const { warnings } = await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    platform: 'node',
    external: ['lmdb'],
  });
  if (warnings.length > 0) throw new Error(`esbuild has warnings for ${entry}`);
}

async function withWebpack(entry, path, filename) {
  const module = filename.endsWith('.mjs');
  const stats = await promisify(webpack)({
    entry,
    output: { path, filename, module },
    experiments: { outputModule: module },
    mode: 'production',
    target: 'node',
    externals: { lmdb: `${module ? 'module' : 'commonjs'} lmdb` },
    // Minifying would take longer than all other checks of this file.
    optimization: { minimize: false },
  });
  if (stats.hasErrors() || stats.hasWarnings()) throw new Error(stats.toString('errors-warnings'));
}

function run(cwd, args, expected, env = {}) {
  const how = { cwd, env: { ...process.env, NO_COLOR: '1', ...env }, encoding: 'utf8', timeout: 300_000 };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, how);
  const output = stdout + stderr;
  if (status !== 0 || !expected.test(output) || /\) Warning: /.test(output))
    throw new Error(`node ${args.join(' ')}: expected ${expected} and no warning, got exit code ${status}:\n${output}`);
}
