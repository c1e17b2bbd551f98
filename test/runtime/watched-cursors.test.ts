import { expect, it } from 'vitest';
import type { CursorRecord, CursorStore } from '../../src/ports/index.js';
import { WatchedCursors } from '../../src/runtime/step-backs/watched-cursors.js';

const at = (entryId: bigint): Map<number, CursorRecord> =>
  new Map([
    [0, { session: 1, settled: { ledgerId: 1n, entryId }, drained: false, skipped: [], checkpoints: new Map() }],
  ]);

it.each([
  ['an earlier cursor, the write is refused', 2n, 2n],
  ['the last cursor, the write is stored', 5n, 9n],
])('a write is repeated after an outage. If the store comes back with %s', async (_, restored, expected) => {
  let stored: ReadonlyMap<number, CursorRecord> = new Map();
  let isDown = false;
  const store: CursorStore = {
    load: async () => (isDown ? Promise.reject(new Error('down')) : stored),
    async write(changes) {
      if (isDown) throw new Error('down');
      stored = changes as typeof stored;
      return { type: 'written' };
    },
  };
  let stepBacks = 0;
  const cursors = new WatchedCursors(
    store,
    () => true,
    () => stepBacks++,
  );
  await cursors.write(at(5n));
  isDown = true;
  await expect(cursors.write(at(9n))).rejects.toThrow('down');
  [isDown, stored] = [false, at(restored)];
  await cursors.write(at(9n)).catch(() => undefined);
  expect([stored, stepBacks]).toEqual([at(expected), restored === 5n ? 0 : 1]);
});
