/** `lmdb` returns a large row as a `Uint8Array`, not as a `Buffer`, if it is compiled from its source. The prebuilt package does not. */
import type * as Lmdb from 'lmdb';
import { expect, it, onTestFinished, vi } from 'vitest';
import { lmdbStore } from '../../../../examples/tutorial/lmdb-store.js';
import { storeFolder } from '../../../support/lmdb.js';

vi.mock('lmdb', async (original) => {
  const lmdb = await original<typeof Lmdb>();
  function open(options: Lmdb.RootDatabaseOptionsWithPath) {
    const db = lmdb.open<string, string>(options);
    // The view lies within the memory map, between other rows.
    const getBinaryFast = (key: string) => new TextEncoder().encode(`<${db.get(key)}>`).subarray(1, -1);
    return Object.assign(db, { getBinaryFast });
  }
  return { ...lmdb, open };
});

it('reads a row that lmdb returns as a view of its memory map', async () => {
  const folder = storeFolder();
  onTestFinished(() => folder.remove());
  const store = lmdbStore(folder.path);
  await store.transaction((rows) => rows.put('row', '\ufeffä€😀'));
  expect(await store.get('row')).toBe('\ufeffä€😀');
});
