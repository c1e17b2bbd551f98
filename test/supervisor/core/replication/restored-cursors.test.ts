/** What a cursor says about entries that a restore or a deletion has taken away. */
import { parseSourcePosition as at } from 'isthmus/core';
import { expect, it } from 'vitest';
import { Cursor } from '../../../../src/supervisor/core/replication/cursor/cursor.js';
import {
  notedEntry,
  replicatedUpTo,
  sessionRecord,
  stepBack,
} from '../../../../src/supervisor/core/replication/index.js';

const RECORD = { ...sessionRecord(1), createdAtMs: 1, settled: at('7:9') };

it('the pin may pass a deleted range for which no loss is reported', () => {
  const cursor = new Cursor(RECORD, { cursorEntries: 3, cursorDelayMs: 100 });
  cursor.passEmpty(at('8:5'));
  expect(cursor.passed).toEqual(at('8:5'));
});

it('a note with another entry at the position of the cursor shows a restore of the source', () => {
  const record = { ...RECORD, lastRead: { position: at('7:9'), checksum: 1 } };
  const factOf = (position: string, checksum: number) => {
    const note = { segmentId: 0, session: 2, createdAtMs: 1, lastRead: { position: at(position), checksum } };
    return notedEntry([note], 0, record);
  };
  expect([factOf('7:9', 2), factOf('7:9', 1), factOf('7:10', 2)]).toEqual(['gone', undefined, undefined]);
});

it('a restored source begins before the copies that a restored destination has lost, unless that has dedup windows', () => {
  const record = { ...RECORD, stepBack: stepBack('remote', 1, at('7:2'), at('7:8')) };
  expect(replicatedUpTo(record, at('7:5'), false)).toEqual(at('7:2'));
  expect(replicatedUpTo(record, at('7:5'), true)).toEqual(at('7:5'));
  expect(replicatedUpTo(record, at('7:9'), false)).toEqual(at('7:9'));
});
