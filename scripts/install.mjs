/**
 * Installs the dependencies if they are missing or older than package-lock.json, otherwise does nothing. Arguments name
 * additional packages (`name@version`). These may have to be compiled, so only the scripts that need them install them. npm runs
 * this script before `test`, the demos and the playground, so that they work in a fresh clone. It runs on Node without any
 * dependency.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const OLDEST_NODE = 26;
const root = fileURLToPath(new URL('..', import.meta.url));

/** npm writes this file last. If it is missing or older than package-lock.json, the installation is incomplete. */
const installed = fileURLToPath(new URL('../node_modules/.package-lock.json', import.meta.url));
const lock = fileURLToPath(new URL('../package-lock.json', import.meta.url));

const major = Number(process.versions.node.split('.')[0]);
if (major < OLDEST_NODE) stop(`isthmus needs Node ${OLDEST_NODE} or newer; this is Node ${process.versions.node}.`);
if (!existsSync(lock)) stop('package-lock.json is missing, so there is nothing to install from.');
if (!existsSync(installed) || statSync(installed).mtimeMs < statSync(lock).mtimeMs) install('ci', '--include=dev');
const more = process.argv.slice(2);
const isMissing = (name) => !existsSync(`${root}node_modules/${name.replace(/@[^@]+$/, '')}`);
if (more.some(isMissing)) installElsewhere(more);

/**
 * Installs packages in a folder of their own and copies them into this project, because npm does not install the optional peer
 * dependencies of the project itself.
 */
function installElsewhere(packages) {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-install-'));
  try {
    install('install', '--prefix', folder, ...packages);
    cpSync(join(folder, 'node_modules'), join(root, 'node_modules'), { recursive: true, force: false });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function install(...args) {
  const startMs = Date.now();
  process.stdout.write(`Installing (npm ${args.join(' ')}) ... `);
  const run = npm([...args, '--no-audit', '--no-fund', '--loglevel=error']);
  const seconds = ((Date.now() - startMs) / 1000).toFixed(1);
  if (run.error === undefined && run.status === 0) {
    process.stdout.write(`done in ${seconds} s\n`);
    return;
  }
  process.stdout.write(`failed after ${seconds} s\n`);
  const reason = run.error?.message ?? `it ended with ${run.signal ?? `code ${run.status}`}`;
  stop(`${run.stdout ?? ''}${run.stderr ?? ''}\nnpm ${args[0]} failed: ${reason}. Can npm reach its registry?`);
}

/** Runs the npm that has started this script, or `npm` from the path if there is none. */
function npm(args) {
  const options = { cwd: root, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 };
  const cli = process.env.npm_execpath ?? '';
  if (/npm-cli\.c?js$/.test(cli)) return spawnSync(process.execPath, [cli, ...args], options);
  return spawnSync('npm', args, { ...options, shell: process.platform === 'win32' });
}

function stop(message) {
  process.stderr.write(`${message.trim()}\n`);
  process.exit(1);
}
