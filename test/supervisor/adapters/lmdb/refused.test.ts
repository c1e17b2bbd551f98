import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { open } from 'lmdb';
import { expect, it, onTestFinished } from 'vitest';
import { storeFolder } from '../../../support/lmdb.js';

const refused = (message: RegExp) => ({ code: 'invalidArgument', message: expect.stringMatching(message) });

it('a storage cannot be opened in a folder with other data, or at the path of a file', async () => {
  const folder = storeFolder();
  onTestFinished(folder.remove);
  const file = join(folder.path, 'file');
  writeFileSync(file, 'x');
  await expect(lmdbStorage(file)).rejects.toMatchObject(refused(/must be a writable folder/));
  const foreign = open(join(folder.path, 'foreign'), { noSubdir: false });
  await foreign.openDB('users', {}).put('key', 'value');
  await foreign.close();
  await expect(lmdbStorage(join(folder.path, 'foreign'))).rejects.toMatchObject(
    refused(/"users".*a folder of its own/),
  );
  const contents: [Uint8Array, RegExp][] = [
    [new Uint8Array(100_000).fill(7), /not an LMDB file/],
    [Uint8Array.of(1), /not an LMDB file/],
    [readFileSync(join(folder.path, 'foreign', 'data.mdb')).subarray(0, 5000), /truncated after 5000 bytes/],
  ];
  for (const [i, [bytes, message]] of contents.entries()) {
    const broken = join(folder.path, `broken ${i}`);
    mkdirSync(broken);
    writeFileSync(join(broken, 'data.mdb'), bytes);
    await expect(lmdbStorage(broken)).rejects.toMatchObject(refused(message));
  }
});
