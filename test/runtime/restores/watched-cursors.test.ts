import { expect, it } from 'vitest';
import { sessionRecord, TOPIC_ID } from '../../../src/core/replication/index.js';
import type { CursorRecord, CursorStore } from '../../../src/ports/index.js';
import { claimIdOf } from '../../../src/runtime/recovery/sessions.js';
import { WatchedCursors } from '../../../src/runtime/restores/watched-cursors.js';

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

it.each([
  ['the claim of a segment', 1, claimIdOf(0)],
  ['the session of the whole topic', 1, TOPIC_ID],
  ['the claim of a pruned segment', 0, claimIdOf(1)],
])('a store that has lost %s, but no cursor of this process, has gone back %i times', async (_, expected, id) => {
  let stepBacks = 0;
  let stored = new Map([...at(5n), [id, sessionRecord(7)]]);
  const store: CursorStore = { load: async () => stored, write: async () => ({ type: 'written' }) };
  const cursors = new WatchedCursors(
    store,
    (segmentId) => segmentId === 0,
    () => stepBacks++,
  );
  await cursors.write(new Map([[id, sessionRecord(7)]]));
  await cursors.load();
  stored = at(2n);
  await cursors.load();
  expect(stepBacks).toBe(expected);
});
