/** Folders of `openStore`: the samples, and new ones from the last release that had it. */
import { createHash } from 'node:crypto';
import { lstatSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { onTestFinished } from 'vitest';
import { installRelease, RELEASES, type Release } from '../../scripts/releases.js';
import { storeFolder } from '../support/lmdb.js';
import { brokerOn } from '../support/storage.js';

const LAST = '159466fc';
export const WITH_OLD_STORE = RELEASES.slice(0, RELEASES.indexOf(LAST) + 1);

export const OLD_DIST = join(await installRelease(LAST), 'node_modules/isthmus/dist');
const load = (name: string) => import(join(OLD_DIST, name, 'index.js'));
export const old = {
  ...(await load('.')),
  ...(await load('core')),
  ...(await load('adapters/lmdb')),
  ...(await load('adapters/storage')),
};

/** Returns a path that does not exist yet, and that is deleted after the test. */
export function newPath(): string {
  const { path, remove } = storeFolder();
  onTestFinished(remove);
  return join(path, 'folder');
}

export function sampleFolder(release: Release, how: string): string {
  const path = newPath();
  const sample = new URL(`../fixtures/releases/${release}/lmdb-${how}.mdb.gz`, import.meta.url);
  mkdirSync(path);
  writeFileSync(join(path, 'data.mdb'), gunzipSync(readFileSync(sample)));
  return path;
}

export async function openOldStore(path: string) {
  const store = await old.openStore(path);
  onTestFinished(() => store.close());
  return store;
}

export async function brokerIn(path: string, cluster = 'east') {
  const storage = await lmdbStorage(path);
  onTestFinished(storage.close);
  return { storage, broker: await brokerOn(storage, { cluster }) };
}

/** The times and the contents of a folder and its files. */
export function filesOf(folder: string) {
  return ['.', ...readdirSync(folder)].map((name) => {
    const stats = lstatSync(join(folder, name), { bigint: true });
    const hash =
      stats.isFile() &&
      createHash('sha256')
        .update(readFileSync(join(folder, name)))
        .digest('hex');
    return { name, hash, mode: stats.mode, changed: stats.ctimeNs };
  });
}
