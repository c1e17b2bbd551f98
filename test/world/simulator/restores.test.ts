/** The judge of restores excuses an unreported loss only under a condition that the manual names. */
import { describe, expect, it } from 'vitest';
import { type CursorRecord, stepBack } from '../../../src/core/replication/index.js';
import {
  atReusedPositions,
  underDroppedName,
  withSilentSuccessors,
} from '../../../src/simulator/restores/named-losses.js';

const at = (entryId: bigint) => ({ ledgerId: 0n, entryId });
const COPY = { number: 20, key: 'anna', segmentId: 0, position: at(5n) };
const EMPTY: CursorRecord = { session: 1, drained: false, skipped: [], checkpoints: new Map() };
const cursorsOf = (...records: Partial<CursorRecord>[]) =>
  new Map(records.map((record, id) => [id, { ...EMPTY, ...record }]));

describe('a message at a reused position', () => {
  const restore = { atMs: 1_000, next: 20 };
  const passed = { settled: at(5n) };

  it('is excused if a cursor from before the report has passed it', () => {
    expect(atReusedPositions([COPY], cursorsOf(passed), [restore])).toEqual([COPY]);
  });

  it('is not excused if the cursor of another segment has the report', () => {
    const cursors = cursorsOf(passed, { stepBack: stepBack('source', 1_001, at(1n), at(9n)) });
    expect(atReusedPositions([COPY], cursors, [restore])).toEqual([]);
  });

  it.each([
    ['the source was not restored', passed, []],
    ['it is older than the restore', passed, [{ ...restore, next: 21 }]],
    ['the cursor is before it', { settled: at(4n) }, [restore]],
    ['the cursor has the report', { ...passed, stepBack: stepBack('source', 1_001, at(1n), at(9n)) }, [restore]],
  ])('is not excused if %s', (_, cursor, restores) => {
    expect(atReusedPositions([COPY], cursorsOf(cursor), restores)).toEqual([]);
  });
});

describe('a message of a parent segment', () => {
  const low = { start: 0, end: 0x7fff };
  const ranges = new Map([low, { start: 0x8000, end: 0xffff }, low].entries());
  const sent = { settled: at(5n) };
  const drained = { ...sent, drained: true };

  it('is excused if only a segment with other keys has sent messages', () => {
    expect(withSilentSuccessors([COPY], cursorsOf(drained, sent, {}), ranges)).toEqual([COPY]);
  });

  it.each([
    ['a successor has sent a message', cursorsOf(drained, {}, sent)],
    ['the parent is not drained', cursorsOf(sent, {}, {})],
  ])('is not excused if %s', (_, cursors) => {
    expect(withSilentSuccessors([COPY], cursors, ranges)).toEqual([]);
  });
});

describe('a message under an earlier producer name', () => {
  const first = { atMs: 1_000, next: 10 };
  const second = { atMs: 2_000, next: 30 };
  const renamedAfter = (entryId: bigint) => cursorsOf({ renamed: { atMs: 2_001, after: at(entryId) } });

  it('is excused if it was sent between two restores of the source', () => {
    expect(underDroppedName([COPY], renamedAfter(4n), [first, second])).toEqual([COPY]);
  });

  it.each([
    ['the source was restored once', [COPY], renamedAfter(4n), [second]],
    ['it is older than both restores', [{ ...COPY, number: 9 }], renamedAfter(4n), [first, second]],
    ['it was sent under the first name', [COPY], renamedAfter(5n), [first, second]],
    ['its segment has kept its name', [COPY], cursorsOf({}), [first, second]],
    ['its key was sent again', [COPY, { ...COPY, number: 30, position: at(6n) }], renamedAfter(4n), [first, second]],
  ])('is not excused if %s', (_, removed, cursors, restores) => {
    expect(underDroppedName(removed, cursors, restores)).toEqual([]);
  });
});
