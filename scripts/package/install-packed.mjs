/**
 * Installs the packed package into an empty folder, as a user would: `node scripts/package/install-packed.mjs FOLDER`. It takes the file
 * that ISTHMUS_TARBALL names, or packs the built package, and leaves it in the folder as `isthmus.tgz`. Install scripts of
 * dependencies do not run, because the package must work without them.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const folder = resolve(process.argv[2]);
const tarball = join(folder, 'isthmus.tgz');
const stdio = ['ignore', 'ignore', 'inherit'];
if (process.env.ISTHMUS_TARBALL !== undefined) copyFileSync(process.env.ISTHMUS_TARBALL, tarball);
else execFileSync(process.execPath, [fileURLToPath(new URL('pack.mjs', import.meta.url)), tarball], { stdio });

writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
const quiet = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error'];
execFileSync('npm', ['install', ...quiet, './isthmus.tgz'], {
  cwd: folder,
  shell: process.platform === 'win32',
  stdio,
});
