/**
 * Builds the package when npm needs it: for `npm pack`, and for an installation from a git URL or a folder. It runs on Node
 * without any dependency, because a fresh clone has none. It writes only to the error stream, because `npm pack` prints the name
 * of its file.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, realpathSync, unlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const { env } = process;
const root = realpathSync(fileURLToPath(new URL('../..', import.meta.url)));
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
/** For a git URL, npm clones into a temporary folder, runs `npm install` there, and then runs this script once more. */
const isTemporary = basename(root).startsWith('git-clone');

const isRunHere = realpathSync(env.INIT_CWD ?? root) === root;
const installsDependencies = isRunHere && ['ci', 'install'].includes(env.npm_command) && (!isGlobal || isTemporary);
// Some versions of npm run this script despite `--ignore-scripts`.
if (installsDependencies || env.npm_config_ignore_scripts === 'true') process.exit(0);

// npm passes its flags on in the environment. These would make the commands below install elsewhere, or not at all.
const FLAGS = /^npm_config_(global|location|prefix|dry_run|json|package_lock)$/i;
const plainEnv = Object.fromEntries(Object.entries(env).filter(([name]) => !FLAGS.test(name)));
for (const line of ['node scripts/install.mjs', 'npm run build']) {
  const { status } = spawnSync(line, { cwd: root, env: plainEnv, shell: true, stdio: ['ignore', 2, 2] });
  if (status !== 0) process.exit(status ?? 1);
}
if (isGlobal && isTemporary) repairGlobalFolder();

/**
 * With `-g`, the `npm install` in the temporary clone is global too. It replaces the package's folder, and the dependencies in
 * it, by a link to the clone. npm would unpack through that link, delete the clone, and report success. So put a real folder
 * with the dependencies back.
 */
function repairGlobalFolder() {
  const { name, packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  const folder = join(env.npm_config_global_prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules', name);
  if (!existsSync(folder) || realpathSync(folder) !== root) return;
  unlinkSync(folder);
  mkdirSync(folder);
  for (const [path, { dev, devOptional }] of Object.entries(packages)) {
    if (path === '' || dev || devOptional || !existsSync(join(root, path))) continue;
    cpSync(join(root, path), join(folder, path), { recursive: true });
  }
}
