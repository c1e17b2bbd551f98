/** A new folder exists after a power failure only if each folder that has got a new name was flushed. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { expect, it, onTestFinished, vi } from 'vitest';
import { storeFolder } from '../support/lmdb.js';

it('opening flushes each folder in which it has created a folder or a file', async () => {
  const { path, remove } = storeFolder();
  onTestFinished(remove);
  const { fsyncSync } = fs;
  const flushed = new Set<number>();
  const spy = vi.spyOn(fs, 'fsyncSync').mockImplementation((file) => {
    flushed.add(fs.fstatSync(file).ino);
    fsyncSync(file);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });

  await (await lmdbStorage(join(path, 'var/data/east'))).close();

  const folders = ['.', 'var', 'var/data', 'var/data/east'];
  expect(folders.filter((folder) => flushed.has(fs.statSync(join(path, folder)).ino))).toEqual(folders);
});
