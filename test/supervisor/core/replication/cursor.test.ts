import { describe, expect, it } from 'vitest';
import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { createLayout, type Segment } from '../../../../src/modules/layout/index.js';
import { Cursor, newRecord, recordOf } from '../../../../src/supervisor/core/replication/cursor/cursor.js';

const at = (entryId: number): SourcePosition => ({ ledgerId: 7n, entryId: BigInt(entryId) });
const CHECKPOINTS = new Map([[3, at(40)]]);
const TABLE = { current: () => ({ checkpoints: CHECKPOINTS }) };

function cursorOf(settled?: SourcePosition): Cursor {
  const record = { session: 2, drained: false, skipped: [], checkpoints: new Map(), ...(settled && { settled }) };
  return new Cursor(record, { cursorEntries: 3, cursorDelayMs: 100 });
}

describe('the cursor record of a segment', () => {
  const segmentAt = (nowMs: number, legacyTopicName?: string): Segment => {
    const [segment] = createLayout({ segments: 1, nowMs }).active as [Segment];
    return legacyTopicName === undefined ? segment : { ...segment, legacyTopicName };
  };
  const ofVersion01 = { session: 3, drained: true, skipped: [], checkpoints: CHECKPOINTS };

  it.each([
    [
      'is used for the segment that it was written for',
      { ...newRecord(segmentAt(5), 3), drained: true },
      segmentAt(5),
      true,
    ],
    ['is ignored for a new segment with the id of a deleted one', newRecord(segmentAt(4), 3), segmentAt(5), false],
    ['is used if version 0.1 wrote it, without a creation time', ofVersion01, segmentAt(5), true],
    [
      'is used for a legacy segment, whose creation time changes with each request',
      newRecord(segmentAt(4, 'x'), 3),
      segmentAt(5, 'x'),
      true,
    ],
    [
      'is ignored for a new segment with the id of a deleted legacy segment',
      newRecord(segmentAt(4, 'x'), 3),
      segmentAt(5),
      false,
    ],
  ])('the stored cursor of a segment %s', (_, record, segment, isUsed) => {
    expect(recordOf(segment, new Map([[0, record]]))).toBe(isUsed ? record : undefined);
  });

  it('every record of a cursor contains the creation time of its segment', () => {
    const cursor = new Cursor(newRecord(segmentAt(5), 3), { cursorEntries: 3, cursorDelayMs: 100 });
    cursor.drain();
    expect(cursor.due(0, TABLE)).toMatchObject({ session: 3, createdAtMs: 5, drained: true });
  });
});

describe('when a cursor is written', () => {
  it('the cursor is persisted after a configured number of entries or a configured delay, whichever comes first', () => {
    const cursor = cursorOf();
    expect([cursor.due(0, TABLE), cursor.nextAtMs, cursor.isClean]).toEqual([undefined, undefined, true]);
    cursor.advance(at(0), 1, 10);
    cursor.advance(at(1), 1, 60);
    expect([cursor.due(109, TABLE), cursor.nextAtMs, cursor.isClean]).toEqual([undefined, 110, false]);
    const progress = { settled: at(1), owed: { last: [] } };
    const expected = { session: 2, ...progress, drained: false, skipped: [], checkpoints: CHECKPOINTS };
    expect(cursor.due(110, TABLE)).toStrictEqual(expected);
    expect([cursor.isWriting, cursor.nextAtMs, cursor.isClean]).toEqual([true, undefined, false]);
    cursor.advance(at(4), 3, 120);
    // The cursor requests no second write while one is in progress.
    expect(cursor.due(500, TABLE)).toBeUndefined();
    expect(cursor.written()).toStrictEqual(expected);
    expect(cursor.due(120, TABLE)?.settled).toEqual(at(4));
    cursor.written();
    expect([cursor.isWriting, cursor.isClean]).toEqual([false, true]);
    expect(cursor.written()).toBeUndefined();
  });

  it('a cursor that has not advanced is persisted only on explicit request, or when its segment is fully replicated', () => {
    const cursor = cursorOf();
    cursor.writeSoon();
    expect([cursor.isClean, cursor.nextAtMs]).toEqual([false, undefined]);
    expect(cursor.due(0, TABLE)).toStrictEqual({ session: 2, drained: false, skipped: [], checkpoints: CHECKPOINTS });
    cursor.written();
    cursor.drain();
    expect(cursor.due(0, TABLE)).toMatchObject({ drained: true });
  });

  it('a failed cursor write is retried with increasing delays, and then contains the latest progress', () => {
    const cursor = cursorOf();
    cursor.advance(at(0), 3, 0);
    const waits: number[] = [];
    const retryAt = (nowMs: number) => (failures: number) => {
      waits.push(10 * 2 ** failures);
      return nowMs + 10 * 2 ** failures;
    };
    for (let i = 0, nowMs = 0; i < 3; i++, nowMs = cursor.nextAtMs ?? -1) {
      expect(cursor.due(nowMs, TABLE)).toMatchObject({ settled: at(i) });
      cursor.advance(at(i + 1), 1, nowMs);
      cursor.failed(retryAt(nowMs));
      expect(cursor.due((cursor.nextAtMs ?? 0) - 1, TABLE)).toBeUndefined();
    }
    expect(waits).toEqual([10, 20, 40]);
    cursor.due(1_000, TABLE);
    cursor.written();
    cursor.writeSoon();
    cursor.due(1_000, TABLE);
    cursor.failed(retryAt(1_000));
    expect(waits.at(-1)).toBe(10);
  });

  it('after `abandon` is called on a cursor, its pending progress is discarded and not persisted', () => {
    const cursor = cursorOf();
    cursor.advance(at(0), 3, 0);
    cursor.due(0, TABLE);
    cursor.advance(at(1), 1, 0);
    cursor.writeSoon();
    cursor.abandon();
    expect([cursor.isClean, cursor.isWriting, cursor.due(1_000, TABLE)]).toEqual([true, false, undefined]);
  });
});

describe('skipped entries in a cursor', () => {
  it('a request by an operator to skip an entry takes effect only after it is persisted in the cursor record (R5 held entries)', () => {
    const cursor = cursorOf(at(1));
    for (const id of [5, 3, 5]) cursor.skip(at(id));
    expect(cursor.isSkipped(at(3))).toBe(false);
    expect(cursor.due(0, TABLE)).toMatchObject({ skipped: [at(3), at(5)] });
    expect(cursor.isSkipped(at(3))).toBe(false);
    cursor.written();
    expect([3, 4, 5].map((id) => cursor.isSkipped(at(id)))).toEqual([true, false, true]);
    expect(cursor.isSkipped({ ...at(3), part: 0x7fff })).toBe(true);
    // Skipping the same entry twice must not cause another cursor write.
    cursor.skip(at(3));
    expect(cursor.due(0, TABLE)).toBeUndefined();
  });

  it('a cursor record keeps the last 100 skipped entries that the cursor has passed', () => {
    const cursor = cursorOf();
    for (let id = 0; id < 150; id++) cursor.skip(at(id));
    cursor.advance(at(119), 120, 0);
    expect(cursor.due(0, TABLE)?.skipped).toEqual(Array.from({ length: 130 }, (_, i) => at(20 + i)));
  });
});

it('a cursor refuses to move backwards', () => {
  const settled = { ledgerId: 7n, entryId: 3n };
  const record = { session: 1, settled, drained: false, skipped: [], checkpoints: new Map() };
  const cursor = new Cursor(record, { cursorEntries: 1, cursorDelayMs: 0 });
  expect(() => cursor.advance({ ledgerId: 7n, entryId: 2n }, 1, 0)).toThrow('cannot move back');
});
