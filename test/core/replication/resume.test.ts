/** Tests from which source segment on a replicator knows that nothing was replicated before its cursors began. */
import { createLayout } from 'isthmus';
import { expect, it } from 'vitest';
import { firstNewSegmentId } from '../../../src/core/replication/index.js';

const LAYOUT = createLayout({ segments: 20, nowMs: 1_000 });

function recordWith(id: number | undefined) {
  const record = { session: 1, drained: false, skipped: [], checkpoints: new Map() };
  return { ...record, ...(id !== undefined && { firstNewSegmentId: id }) };
}

it.each<[string, (number | undefined)[], number | undefined, number]>([
  ['without cursors, all segments are old', [undefined], undefined, 20],
  ['a later process takes the value of the cursors', [2, undefined], undefined, 2],
  ['the value outlasts the cursors of pruned segments', [], 2, 2],
  ['a late cursor from before a reset does not lower the value', [2], 18, 18],
  ['a process that has missed a reset takes the value from after it', [2, 18], 2, 18],
])('%s', (_, stored, known, expected) => {
  expect(firstNewSegmentId(new Map(stored.map((id, i) => [i, recordWith(id)])), LAYOUT, known)).toBe(expected);
});

it('a cursor of a deleted topic does not raise the value', () => {
  expect(firstNewSegmentId(new Map([[0, { ...recordWith(18), createdAtMs: 1 }]]), LAYOUT, 2)).toBe(2);
});
