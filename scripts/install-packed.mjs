/**
 * Packs the built package and installs it into an empty folder, as a user would: `node scripts/install-packed.mjs FOLDER`.
 * Install scripts of dependencies do not run, because the package must work without them.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const folder = resolve(process.argv[2]);
const npm = (cwd, ...args) =>
  execFileSync('npm', args, {
    cwd,
    encoding: 'utf8',
    shell: process.platform === 'win32',
    stdio: ['ignore', 'pipe', 'inherit'],
  });

const [{ filename }] = JSON.parse(
  npm(
    fileURLToPath(new URL('..', import.meta.url)),
    'pack',
    // Do not build again, because other tests may be using `dist`.
    '--ignore-scripts',
    '--json',
    '--loglevel=error',
    '--pack-destination',
    folder,
  ),
);
writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
const quiet = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error'];
npm(folder, 'install', ...quiet, `./${filename}`);
