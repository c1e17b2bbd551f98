/** Builds earlier releases from the git history, so that tests can run them beside today's code. */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

/** The commits that were released, oldest first. */
export const RELEASES = [
  '7aaa885',
  'a25858d3',
  '851e82d6',
  '8bb6baa4',
  '10d153bc',
  'dca5fb83',
  '1a2edbd7',
  'e47c31fa',
  'c2004bd6',
  'e716e5da',
  'd57dfed1',
  'dd2ca7a3',
  '159466fc',
  'be86a2d2',
] as const;
export type Release = (typeof RELEASES)[number];
export const LAST_RELEASE = RELEASES.at(-1) as Exclude<Release, '7aaa885'>;

/** The version of each release in the changelog. */
export const VERSIONS: Readonly<Record<Release, string>> = {
  '7aaa885': '0.1.0',
  a25858d3: '0.1.1',
  '851e82d6': '0.2.0',
  '8bb6baa4': '0.3.0',
  '10d153bc': '0.4.0',
  dca5fb83: '0.5.0',
  '1a2edbd7': '0.6.0',
  e47c31fa: '0.7.0',
  c2004bd6: '0.8.0',
  e716e5da: '0.9.0',
  d57dfed1: '0.10.0',
  dd2ca7a3: '0.11.0',
  '159466fc': '0.12.0',
  be86a2d2: '0.13.0',
};

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const CACHE = join(ROOT, 'node_modules/.cache/isthmus-releases');
const run = promisify(execFile);

/** Writes the files of a release into a folder: all of them, or those under `paths`. */
export async function checkOut(release: Release, folder: string, ...paths: readonly string[]): Promise<void> {
  mkdirSync(folder, { recursive: true });
  const archive = join(folder, 'release.tar');
  await run('git', ['archive', '--output', archive, release, ...paths], { cwd: ROOT }).catch((cause: unknown) => {
    throw new Error(`cannot read the release ${release}: it needs a git clone with the whole history`, { cause });
  });
  await run('tar', ['-xf', 'release.tar'], { cwd: folder });
  rmSync(archive);
}

/**
 * Builds a release, and returns a folder that has it in `node_modules/isthmus`, with its sources and without type declarations.
 * The release runs on the packages that are installed in this repository. Each release is built once.
 */
export async function installRelease(release: Release): Promise<string> {
  const folder = join(CACHE, release);
  if (existsSync(folder)) return folder;
  mkdirSync(CACHE, { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  try {
    const home = join(draft, 'node_modules/isthmus');
    await checkOut(release, home);
    await run(process.execPath, [join(ROOT, 'node_modules/tsup/dist/cli-default.js'), '--silent'], { cwd: home });
    renameSync(draft, folder);
  } catch (error) {
    // Another process may have finished the same build first.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}

/** The file that starts the command `isthmus` of a release: `node FILE run --config ...`. The first release had no command. */
export async function programOf(release: Exclude<Release, '7aaa885'>): Promise<string> {
  return join(await installRelease(release), 'node_modules/isthmus/dist/cli/index.js');
}
