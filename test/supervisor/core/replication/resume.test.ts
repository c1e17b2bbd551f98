/** Tests from which source segment on a replicator knows that nothing was replicated before its cursors began. */
import { createLayout } from 'isthmus';
import { expect, it } from 'vitest';
import { type CursorRecord, FirstNewSegment, resetChanges } from '../../../../src/supervisor/core/replication/index.js';

const LAYOUT = createLayout({ segments: 20, nowMs: 1_000 });

function recordWith(id: number | undefined): CursorRecord {
  const record = { session: 1, drained: false, skipped: [], checkpoints: new Map() };
  return { ...record, ...(id !== undefined && { firstNewSegmentId: id }) };
}

function knowing(id: number | undefined) {
  const first = new FirstNewSegment();
  if (id !== undefined) first.of(new Map([[0, recordWith(id)]]), LAYOUT);
  return first;
}

it.each<[string, (number | undefined)[], number | undefined, number]>([
  ['without cursors, all segments are old', [undefined], undefined, 20],
  ['a later process takes the value of the cursors', [2, undefined], undefined, 2],
  ['the value outlasts the cursors of pruned segments', [], 2, 2],
  ['a late cursor from before a reset of an earlier release does not lower the value', [2], 18, 18],
  ['a process that has missed a reset of an earlier release takes the value from after it', [2, 18], 2, 18],
])('%s', (_, stored, known, expected) => {
  expect(knowing(known).of(new Map(stored.map((id, i) => [i, recordWith(id)])), LAYOUT)).toBe(expected);
});

it.each([2, undefined])(
  'after a reset, all segments are old, even if a process stores the value 2 late (known: %s)',
  (known) => {
    const marks = [...resetChanges(new Map([[0, recordWith(2)]]))].flatMap(([id, record]) =>
      record ? [[id, record] as const] : [],
    );
    expect(knowing(known).of(new Map<number, CursorRecord>([...marks, [0, recordWith(2)]]), LAYOUT)).toBe(20);
  },
);

it('a reset of a direction without cursors stores nothing', () => {
  expect(resetChanges(new Map()).size).toBe(0);
});

it('a cursor of a deleted topic does not raise the value', () => {
  expect(knowing(2).of(new Map([[0, { ...recordWith(18), createdAtMs: 1 }]]), LAYOUT)).toBe(2);
});
