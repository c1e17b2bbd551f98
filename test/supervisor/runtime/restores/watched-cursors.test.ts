import { describe, expect, it } from 'vitest';
import { sessionRecord, TOPIC_ID } from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord, CursorStore } from '../../../../src/supervisor/ports/index.js';
import { claimIdOf } from '../../../../src/supervisor/runtime/recovery/sessions.js';
import { WatchedCursors } from '../../../../src/supervisor/runtime/restores/watched-cursors.js';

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

describe('a cursor with a checkpoint', () => {
  const cursor = (readBack: CursorRecord['readBack'], ...remoteIds: number[]) => {
    const checkpoints = new Map(remoteIds.map((id) => [id, { ledgerId: 1n, entryId: 1n }]));
    return new Map([[0, { ...sessionRecord(1), ...(readBack && { readBack }), checkpoints }]]);
  };

  /** `meanwhile` is written while a load is on its way, and that load returns `loaded`. */
  async function stepBacksAt(loaded: Map<number, CursorRecord>, ...meanwhile: Map<number, CursorRecord>[]) {
    let stepBacks = 0;
    const answer = Promise.withResolvers<typeof loaded>();
    const store: CursorStore = { load: () => answer.promise, write: async () => ({ type: 'written' }) };
    const cursors = new WatchedCursors(
      store,
      () => true,
      () => stepBacks++,
    );
    await cursors.write(cursor('checkpoints', 4));
    const loading = cursors.load();
    for (const changes of meanwhile) await cursors.write(changes);
    answer.resolve(loaded);
    await loading;
    return stepBacks;
  }

  it.each([
    ['lacks it', cursor('checkpoints', 5), 1],
    ['says that nothing must be searched', cursor('nothing', 4), 1],
    ['has it', cursor('checkpoints', 4), 0],
    ['lacks it, and lets all be searched', cursor(undefined), 0],
  ])('is compared with a stored cursor that %s', async (_, loaded, expected) => {
    expect(await stepBacksAt(loaded)).toBe(expected);
  });

  it('has not gone back if the process has dropped that checkpoint during the load, and stored it again', async () => {
    expect(await stepBacksAt(cursor('nothing', 4), cursor('nothing', 4), cursor('checkpoints', 4))).toBe(0);
  });

  it('has not gone back if a load lacks a checkpoint that was stored after the load began', async () => {
    expect(await stepBacksAt(cursor('checkpoints', 4), cursor('checkpoints', 4, 5))).toBe(0);
  });
});
