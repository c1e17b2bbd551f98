/** Transactions on an LMDB folder: what their work reads, and what is stored if it fails or another writer comes first. */
import * as fc from 'fast-check';
import * as lmdb from 'lmdb';
import { expect, it, onTestFinished } from 'vitest';
import { openFolder, preparedFolder } from '../../src/platform/lmdb-folder/index.js';
import { storeFolder } from '../support/lmdb.js';
import { upTo } from '../support/storage.js';

async function opened(path = newPath()) {
  const folder = await openFolder({
    lmdb,
    path,
    unusable: (reason) => new Error(reason),
    tables: (_, table) => table<number, string | [number, number]>('numbers', { encoding: 'json' }),
  });
  onTestFinished(folder.close);
  const table = folder.tables;
  const count = () => folder.transact(() => table.put('count', (table.get('count') ?? 0) + 1));
  return { path, folder, table, count };
}

function newPath(): string {
  const { path, remove } = storeFolder();
  onTestFinished(remove);
  return preparedFolder(path);
}

it('in a transaction, a range has the same rows as after its commit', async () => {
  const { folder, table } = await opened();
  const key = fc.tuple(fc.nat(2), fc.nat(11));
  const changes = fc.array(fc.tuple(key, fc.option(fc.nat(), { nil: undefined, freq: 2 })));
  const range = fc.record({ start: key, end: key, limit: fc.integer({ min: 1, max: 9 }) }, { requiredKeys: [] });
  const property = fc.asyncProperty(changes, range, async (changes, range) => {
    const read = () => [[...table.getRange(range)], [...table.getKeys(range)]];
    let inside: unknown;
    await folder.transact(() => {
      for (const [key, value] of changes) table.put(key, value);
      inside = read();
    });
    expect(inside).toEqual(read());
  });
  await fc.assert(property);
});

it('work that throws, or has a key that LMDB refuses, stores nothing, and the work around it is stored once', async () => {
  const { folder, table, count } = await opened();
  const failing = (fail: () => void) =>
    folder.transact(() => {
      table.put('count', 100);
      fail();
    });
  const throwing = failing(() => JSON.parse('x'));
  const results = await Promise.allSettled([
    count(),
    throwing,
    count(),
    failing(() => table.put('x'.repeat(3_000), 1)),
    count(),
  ]);
  expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled', 'rejected', 'fulfilled']);
  expect(table.get('count')).toBe(3);
});

it('two writers of one folder lose no update', async () => {
  const first = await opened();
  const writers = [first, await opened(first.path)];
  await Promise.all(
    writers.map(async ({ count }) => {
      for (const _ of upTo(200)) await count();
    }),
  );
  first.folder.refresh();
  expect(first.table.get('count')).toBe(400);
});

it.each([
  ['changed a value', 1],
  ['changed nothing', undefined],
])('work runs again if a plain LMDB writer commits during it, after a transaction that %s', async (_, value) => {
  const { path, folder, table, count } = await opened();
  const root = lmdb.open(path, { noSubdir: false, overlappingSync: false });
  onTestFinished(() => root.close());
  const plain = root.openDB('numbers', { encoding: 'json' });
  for (const _ of upTo(3)) await count();
  await folder.transact(() => table.put('other', value));
  const seen: unknown[] = [];
  await folder.transact(() => {
    const before = table.get('count') ?? 0;
    if (seen.push(before) === 1) plain.putSync('count', 50);
    table.put('count', before + 1);
  });
  expect([seen, table.get('count')]).toEqual([[3, 50], 51]);
});
