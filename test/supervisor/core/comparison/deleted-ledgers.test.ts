/** The evidence of the cursors about entries that a cluster has deleted. */
import { createLayout } from 'isthmus';
import { describe, expect, it } from 'vitest';
import { parseSourcePosition as at, LAST_ID } from '../../../../src/modules/entry/index.js';
import type { Segment } from '../../../../src/modules/layout/index.js';
import { keptSinceMs, owedInHole } from '../../../../src/supervisor/core/comparison/index.js';
import { wasNeverSent } from '../../../../src/supervisor/core/comparison/unsent.js';
import { OwedLedgers } from '../../../../src/supervisor/core/replication/cursor/owed-entries.js';
import {
  type CursorRecord,
  resetChanges,
  sessionRecord,
  TOPIC_ID,
} from '../../../../src/supervisor/core/replication/index.js';

const segment = createLayout({ segments: 1, nowMs: 10_000 }).active[0] as Segment;
const endOf = (ledgerId: bigint) => ({ ledgerId, entryId: LAST_ID });

/** A cursor that began with the record `start`, and has replicated these entries. */
function cursorAfter(entries: readonly string[], start: Partial<CursorRecord> = {}): CursorRecord {
  const owed = new OwedLedgers(start);
  for (const entry of entries) owed.add(at(entry));
  return { ...sessionRecord(1), ...start, settled: at('20:9'), owed: owed.current };
}

describe('a hole from entry 5:3 to the end of ledger 7', () => {
  const hole = { after: at('5:3'), deletedUpTo: endOf(7n) };

  it.each([
    ['had entries if its ledger has gone on', 'some', cursorAfter(['5:3', '5:4', '8:0'])],
    ['had entries if a whole ledger was in it', 'some', cursorAfter(['5:3', '6:0', '8:0'])],
    ['had entries if the cursor is many ledgers ahead', 'some', cursorAfter(['6:0', '8:0', '9:0', '10:0', '11:0'])],
    [
      'is unknown if only later ledgers have left the list',
      'unknown',
      cursorAfter(['8:0', '9:0', '10:0', '11:0', '12:0']),
    ],
    ['had none if the next entry is in a later ledger', 'none', cursorAfter(['5:2', '5:3', '8:0'])],
    ['is unknown with the cursor of an earlier release', 'unknown', { ...sessionRecord(1), settled: at('8:0') }],
    ['is unknown if the replicator has lost entries', 'unknown', cursorAfter(['8:0'], { incompleteUpTo: at('6:0') })],
    ['is unknown if the cursor was moved back', 'unknown', { ...cursorAfter(['6:0', '9:0']), settled: at('8:0') }],
  ])('the hole %s', (_, expected, cursor) => {
    expect(owedInHole(hole, cursor, [])).toBe(expected);
  });
});

describe('the time from which a segment has kept its messages', () => {
  const ledger = { segmentId: 0, position: at('8:0'), firstMs: 100, firstOwnMs: 500 };
  const history = { segment, deletedUpTo: endOf(7n), deletedBeforeMs: undefined, ledgers: [ledger] };

  it.each([
    ['follows its first own message, and not an older copy', {}, 501],
    ['is the start of its oldest ledger, if that is earlier', { deletedBeforeMs: 300 }, 300],
    ['is now if the source has deleted the ledger during the read', { deletedUpTo: endOf(8n) }, 900],
    [
      'is 0 if the replicator has sent nothing of an earlier ledger',
      { replicator: { cursor: cursorAfter(['8:0']) } },
      0,
    ],
  ])('the time %s', (_, facts, expected) => {
    expect(keptSinceMs({ ...history, ...facts }, 900)).toBe(expected);
  });
});

describe('an entry before `incompleteUpTo`', () => {
  const began = cursorAfter(['8:0'], { settled: at('5:9'), incompleteUpTo: at('5:9') });
  const omitted = cursorAfter(['5:0', '8:0'], { incompleteUpTo: at('5:9') });
  const reset = resetChanges(new Map([[0, began]])).get(TOPIC_ID);
  const legacy = { ...segment, legacyTopicName: 'persistent://shop/eu/orders' };
  const lost: CursorRecord = { ...omitted, losses: [{ certainty: 'certain', atMs: 1, to: at('5:9') }] };

  it.each([
    ['was never sent after a start at the end', { cursor: began }, true],
    ['was never sent to a destination that was created again', { cursor: omitted, publishedAtMs: 5_000 }, true],
    ['can have been sent before a later entry expired', { cursor: omitted }, false],
    ['can have been sent before a loss', { cursor: lost, publishedAtMs: 5_000 }, false],
    ['can have been sent before a reset', { cursor: began, mark: reset }, false],
    ['can have been sent by Pulsar before a migrate', { cursor: began, source: legacy }, false],
  ])('the entry %s', (_, given, expected) => {
    const { cursor, mark, source, publishedAtMs } = {
      mark: undefined,
      source: segment,
      publishedAtMs: 20_000,
      ...given,
    };
    const cursors = new Map([[0, cursor]]);
    if (mark !== undefined) cursors.set(TOPIC_ID, mark);
    const facts = { cursors, destination: [{ segment, deletedUpTo: endOf(3n) }], isMove: false };
    expect(wasNeverSent({ segment: source, order: 0, publishedAtMs }, at('5:0'), facts)).toBe(expected);
  });
});
