/** Looks at a folder of `openStore`, and opens it, without a change of its files. */
import { createHash } from 'node:crypto';
import { closeSync, existsSync, openSync, readFileSync, readSync, realpathSync, statSync } from 'node:fs';
import { copyFile, mkdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { open, type RootDatabase } from 'lmdb';
import { IsthmusError, messageOf, show } from '../../../../modules/errors.js';
import { checkFile } from '../../../../platform/lmdb-folder/index.js';
import { refusal, refuse } from '../checks.js';

/** Each commit writes one of the first two pages, and a page has at most 64 KiB. */
const HEAD_BYTES = 2 * 64 * 1024;

export const dataFileOf = (folder: string): string => join(folder, 'data.mdb');

/** Returns the real path. Throws `invalidArgument` unless the folder has a readable LMDB file. */
export function checkedFolder(path: string): string {
  try {
    if (statSync(dataFileOf(path)).size === 0) refuse('from', path, 'its file data.mdb is empty');
    checkFile(dataFileOf(path));
    return realpathSync(path);
  } catch (cause) {
    if (cause instanceof IsthmusError) throw cause;
    throw refusal('from', path, `it must be a readable folder of \`openStore\`: ${messageOf(cause)}`, { cause });
  }
}

/** A hash that each commit changes. A copy of the folder has the same one. */
export function versionOf(folder: string): string {
  const file = openSync(dataFileOf(folder), 'r');
  try {
    const head = Buffer.alloc(HEAD_BYTES);
    readSync(file, head, 0, head.length, 0);
    return createHash('sha256').update(head).digest('base64');
  } finally {
    closeSync(file);
  }
}

/**
 * Throws `invalidState` if the system shows that a process has the folder open. Each user of LMDB holds a lock on the lock file,
 * and Linux lists those locks. The list in the file itself is no proof, because it still names a process that was killed.
 */
export function checkClosed(folder: string): void {
  const [lockFile, list] = [join(folder, 'lock.mdb'), '/proc/locks'];
  if (!existsSync(lockFile) || !existsSync(list)) return;
  const { dev, ino } = statSync(lockFile, { bigint: true });
  const [major, minor] = [(dev >> 8n) & 0xfffn, (dev & 0xffn) | ((dev >> 12n) & 0xfff00n)];
  const device = [major, minor].map((number) => number.toString(16).padStart(2, '0')).join(':');
  const [, holder] = new RegExp(` (\\d+) ${device}:${ino} `).exec(readFileSync(list, 'utf8')) ?? [];
  if (holder === undefined) return;
  const remedy = 'Stop the program that uses `openStore`, and call `migrateStore` again';
  throw new IsthmusError('invalidState', `from ${show(folder)}: process ${holder} has it open. ${remedy}`);
}

/**
 * Runs `work` on the root table of the folder. Even for reading, LMDB writes a lock file beside the data file. So this opens a
 * link to the data file in the folder `scratch`, which it replaces, and deletes afterwards.
 */
export async function reading<Result>(
  folder: string,
  scratch: string,
  work: (root: RootDatabase<unknown, string>) => Promise<Result>,
): Promise<Result> {
  const remove = () => rm(scratch, { recursive: true, force: true });
  await remove();
  try {
    await mkdir(scratch);
    // On Windows, a link needs a privilege.
    await (process.platform === 'win32' ? copyFile : symlink)(dataFileOf(folder), dataFileOf(scratch));
    const root = open<unknown, string>(scratch, { noSubdir: false, readOnly: true });
    try {
      return await work(root);
    } finally {
      await root.close();
    }
  } finally {
    await remove();
  }
}
