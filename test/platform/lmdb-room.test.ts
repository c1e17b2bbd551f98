/** The room of a data file, without LMDB. */
import { closeSync, openSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Room } from '../../src/platform/lmdb-folder/room.js';
import { storeFolder } from '../support/lmdb.js';

it('a closed room writes nothing, because its descriptor may belong to a file of the host', async () => {
  const { path, remove } = storeFolder();
  onTestFinished(remove);
  const files = [join(path, 'data.mdb'), join(path, 'host.log')] as const;
  writeFileSync(files[0], '');
  const room = new Room(path, () => ({ pageBytes: 4_096, usedPages: 0 }));
  await room.close();
  const other = openSync(files[1], 'a');
  onTestFinished(() => closeSync(other));
  await room.make([1_000]);
  expect(files.map((file) => statSync(file).size)).toEqual([0, 0]);
});
