import { expect, it } from 'vitest';
import { type CursorRecord, isOnlyProgress, Sharing } from '../../../../src/supervisor/core/replication/index.js';

const at = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) });
const BEFORE: CursorRecord = {
  session: 1,
  settled: at(1),
  drained: false,
  skipped: [],
  checkpoints: new Map([[0, at(1)]]),
};

it.each<[string, boolean, Partial<CursorRecord>]>([
  ['a later position and checkpoint', true, { settled: at(2), skipped: [], checkpoints: new Map([[0, at(2)]]) }],
  ['a checkpoint in another segment', false, { checkpoints: new Map([[1, at(1)]]) }],
  ['an omission', false, { incompleteUpTo: at(1) }],
  ['a skip', false, { skipped: [at(2)] }],
  ['the end of read-back', false, { readBack: 'nothing' }],
])('a shared write can stand for a cursor with %s: %s', (_, expected, change) => {
  expect(isOnlyProgress(BEFORE, { ...BEFORE, ...change })).toBe(expected);
});

it.each<[string, boolean, Parameters<Sharing['begin']>]>([
  ['of thin traffic', true, [false, 1, 100, 2_000]],
  ['that is urgent', false, [true, 1, 100, 2_000]],
  ['that completes 1,000 entries', false, [false, 999, 100, 2_000]],
  ['that completes 256 KiB', false, [false, 1, 256 * 1024, 2_000]],
  ['after a pause', false, [false, 1, 100, 9_000]],
])('a write %s may be shared: %s', (_, expected, write) => {
  const sharing = new Sharing(1_000);
  sharing.begin(true, 0, 0, 0);
  sharing.written(false);
  sharing.begin(false, 1, 50, 1_000);
  sharing.written(true);
  sharing.begin(...write);
  expect(sharing.isAllowed).toBe(expected);
});
