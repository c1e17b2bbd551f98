/** Packs the built package into a file: `node scripts/package/pack.mjs FILE`. */
import { execFileSync } from 'node:child_process';
import { renameSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const file = resolve(process.argv[2]);
// Do not build again, because other tests may be using `dist`.
const args = ['pack', '--ignore-scripts', '--json', '--loglevel=error', '--pack-destination', dirname(file)];
const [{ filename }] = JSON.parse(
  execFileSync('npm', args, {
    cwd: fileURLToPath(new URL('../..', import.meta.url)),
    encoding: 'utf8',
    shell: process.platform === 'win32',
    stdio: ['ignore', 'pipe', 'inherit'],
  }),
);
renameSync(join(dirname(file), filename), file);
