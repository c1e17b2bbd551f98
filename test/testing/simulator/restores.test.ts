/** The judge of restores excuses an unreported loss only under a condition that the manual names. */

import { describe, expect, it } from 'vitest';
import { encodeMessage } from '../../../src/modules/entry/index.js';
import { type CursorRecord, stepBack } from '../../../src/supervisor/core/replication/index.js';
import { CHUNK_EXPIRY_MS, ChunkedMessages } from './restores/chunks.js';
import { payloadOf } from './restores/messages.js';
import { atReusedPositions, prunedWithinGivenUp, underDroppedName } from './restores/named-losses.js';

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

describe('a message within a chunked message that is given up', () => {
  const givenUp = { segmentId: 0, position: at(4n), next: 25 };

  it('is excused if the remote had pruned its copy', () => {
    expect(prunedWithinGivenUp([COPY], [givenUp], new Set([20]))).toEqual([COPY]);
  });

  it.each([
    ['it is before the first chunk', { ...givenUp, position: at(6n) }, 20],
    ['it was written after the message was given up', { ...givenUp, next: 20 }, 20],
    ['it is in another segment', { ...givenUp, segmentId: 1 }, 20],
    ['the remote still had the segment of its copy', givenUp, 19],
  ])('is not excused if %s', (_, message, pruned) => {
    expect(prunedWithinGivenUp([COPY], [message], new Set([pruned]))).toEqual([]);
  });
});

describe('the judge of a message with the chunks 0 and 1', () => {
  function written(lastAtMs = 0) {
    const messages = new ChunkedMessages();
    const entries = [0, lastAtMs].map((atMs, number) => {
      const chunk = messages.add(0, messages.openBy(0, 'anna', 2, atMs), number, atMs);
      const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: atMs, chunk };
      const { head, payload } = encodeMessage(payloadOf(number), { outer });
      return { position: at(BigInt(number)), bytes: Buffer.concat([head, payload]) };
    });
    const stored = (segments: number[][]) => segments.map((numbers) => numbers.flatMap((i) => entries[i] ?? []));
    return { messages, stored };
  }

  it.each([
    ['whole in one segment', [[0, 1]], [0], [0, 1]],
    ['cut by a seal', [[0], [1]], [], [0, 1]],
    ['sent again after a seal', [[0], [0, 1]], [0], [0, 1]],
    ['stored with a repeated chunk', [[0, 0, 1]], [0], [0, 0, 1]],
    ['stored in reverse', [[1, 0]], [], [1, 0]],
    [
      'whole in two segments',
      [
        [0, 1],
        [0, 1],
      ],
      [0, 0],
      [0, 1],
    ],
  ])('sees a copy that is %s', (_, segments, whole, numbers) => {
    const { messages, stored } = written();
    expect([messages.wholeIn(stored(segments)), messages.withoutResent(stored(segments))]).toEqual([whole, numbers]);
  });

  it.each([
    [CHUNK_EXPIRY_MS - 1, [[0, 1]]],
    [CHUNK_EXPIRY_MS, []],
  ])('after a pause of %i ms between the chunks, requires these whole copies: %j', (pauseMs, owed) => {
    const { messages, stored } = written(pauseMs);
    expect(messages.owedBy(stored([[0, 1]]))).toEqual(owed);
  });
});
