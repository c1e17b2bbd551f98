/** The folder of a user, who has installed a version of isthmus and copied the documented programs. */
import { execFile, execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ROOT } from '../package/entry-points.js';
import type { Documents } from './documents.js';

/** Ends a program that hangs. The longest one needs less than a tenth of this time on a quiet machine. */
const TIMEOUT_MS = 600_000;

/** Installs today's packed package into `project`, a folder that does not exist yet. */
export function installToday(project: string): void {
  if (process.env.ISTHMUS_TARBALL === undefined && !existsSync(join(ROOT, 'dist/index.d.ts')))
    throw new Error('the package is not built: run npm run build first');
  mkdirSync(project);
  execFileSync(process.execPath, [join(ROOT, 'scripts/package/install-packed.mjs'), project], { stdio: 'inherit' });
  linkPackages(project);
}

/** Gives the project the development dependencies of this repository, which have the peers and most packages of the examples. */
export function linkPackages(project: string): void {
  const { devDependencies }: { devDependencies: object } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  for (const name of Object.keys(devDependencies)) link(join(ROOT, 'node_modules', name), project, name);
}

export function link(target: string, project: string, name: string): void {
  const path = join(project, 'node_modules', name);
  if (existsSync(path)) return;
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(target, path, 'junction');
}

export function write(folder: string, path: string, text: string): string {
  const file = join(folder, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
  return file;
}

/** Writes the documents into a new folder of the project, with the compiler options of the release in `home`. */
export function copyDocuments(project: string, documents: Documents, home: string): string {
  // vitest cuts the length of this path off that of its own `dist`, and takes imports that begin with the rest for its own.
  const folder = mkdtempSync(join(project, 'programs'.padEnd(ROOT.length + 'node_modules/vitest/dist'.length, '-')));
  for (const [path, text] of documents) write(folder, path, text);
  const { compilerOptions }: { compilerOptions: object } = JSON.parse(
    readFileSync(join(home, 'tsconfig.json'), 'utf8'),
  );
  // Without `paths`, the name `isthmus` leads to the installed package.
  write(folder, 'tsconfig.json', JSON.stringify({ compilerOptions: { ...compilerOptions, paths: undefined } }));
  write(folder, 'package.json', '{ "type": "module" }');
  return folder;
}

export interface Ending {
  /** The exit code, or the signal that has ended the process. */
  readonly code: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs Node in a new, empty folder inside `folder`. Of this process's variables, it gets only the search path. */
export function runNode(folder: string, args: readonly string[], variables: object = {}): Promise<Ending> {
  const cwd = mkdtempSync(join(folder, 'run-'));
  const env = { PATH: process.env.PATH, NO_COLOR: '1', ...variables };
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd, env, timeout: TIMEOUT_MS }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : (error.signal ?? error.code ?? error.message), stdout, stderr }),
    );
  });
}

export function textOf({ code, stdout, stderr }: Ending): string {
  return `ends with ${code}:\n${stdout}${stderr}`.trimEnd();
}
