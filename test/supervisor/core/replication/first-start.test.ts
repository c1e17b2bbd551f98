/** Tests what the cursors prove about the copies of a source segment that is older than they are. */
import { createLayout } from 'isthmus';
import { mergeSegments, type Segment, splitSegment } from 'isthmus/core';
import { expect, it } from 'vitest';
import {
  type CursorRecord,
  type FirstStartState,
  firstStartOf,
  isFirstSearch,
  proofOf,
  type StartFacts,
  sessionRecord,
  stateAfterSend,
  stateAtStart,
  stateWhenLoaded,
  type Takeover,
  TOPIC_ID,
  takeoverOf,
} from '../../../../src/supervisor/core/replication/index.js';

/** Segment 2 is a child of segment 0, and segment 1 is no ancestor of it. */
const LAYOUT = splitSegment(createLayout({ segments: 2, nowMs: 1_000 }), 0, { nowMs: 2_000 });
const FURTHER: CursorRecord = { ...sessionRecord(5), createdAtMs: 1_000, firstStart: 'wentFurther' };

it.each<[string, Record<number, CursorRecord>, CursorRecord['firstStart']]>([
  ['a cursor of an earlier release proves nothing', { 0: sessionRecord(5) }, undefined],
  ['a parent that has sent an entry proves both facts', { 0: FURTHER }, 'wentFurther'],
  [
    'a parent that has sent nothing proves only the survey',
    { 0: { ...FURTHER, firstStart: 'foundNoCopy' } },
    'foundNoCopy',
  ],
  ['another segment that has sent an entry proves only the survey', { 1: FURTHER }, 'foundNoCopy'],
  ['a cursor from before a reset proves nothing', { 0: FURTHER, [TOPIC_ID]: sessionRecord(6) }, undefined],
  ['a cursor of a deleted topic proves nothing', { 0: { ...FURTHER, createdAtMs: 1 } }, undefined],
  [
    'no cursor proves anything after a restore',
    { 0: FURTHER, 1: { ...sessionRecord(5), stepBack: { side: 'remote', atMs: 3_000 } } },
    undefined,
  ],
])('%s', (_, cursors, expected) => {
  const records = new Map(Object.entries(cursors).map(([id, record]) => [Number(id), record]));
  expect(firstStartOf(2, LAYOUT, records)).toBe(expected);
});

/** Segment 2 is the child of the segments 0 and 1. */
const MERGED = mergeSegments(createLayout({ segments: 2, nowMs: 1_000 }), 0, 1, { nowMs: 2_000 });
const DRAINED: CursorRecord = { ...sessionRecord(5), createdAtMs: 1_000, drained: true };

it.each<[string, CursorRecord[], boolean, Takeover]>([
  ['is early while a parent is not drained', [DRAINED], true, 'beforeStart'],
  ['is early while the parent that has sent is not drained', [FURTHER], true, 'beforeStart'],
  ['may be late if all parents are drained', [DRAINED, DRAINED], true, 'maybeLate'],
  ['may be late if a parent has ended with its proof before', [{ ...FURTHER, drained: true }], true, 'maybeLate'],
  ['may be late if an earlier owner can send without a checkpoint', [DRAINED], false, 'maybeLate'],
])('a takeover %s', (_, parents, isTrusted, expected) => {
  const child = MERGED.segments.get(2) as Segment;
  expect(takeoverOf(child, MERGED, new Map(parents.entries()), isTrusted)).toBe(expected);
});

it.each<[string, 'window' | 'readBack', Partial<CursorRecord>, boolean]>([
  ['is a first one if the cursor has no checkpoint', 'readBack', {}, true],
  ['is no first one with dedup windows', 'window', {}, false],
  ['is no first one if the checkpoints name all copies', 'readBack', { readBack: 'checkpoints' }, false],
  ['is no first one after a restore', 'readBack', { stepBack: { side: 'remote', atMs: 1 } }, false],
  [
    'is no first one after a checkpoint',
    'readBack',
    { checkpoints: new Map([[0, { ledgerId: 0n, entryId: 0n }]]) },
    false,
  ],
])('a search %s', (_, dedup, fields, expected) => {
  expect(isFirstSearch(dedup, { ...sessionRecord(5), ...fields })).toBe(expected);
});

it.each<[string, boolean, CursorRecord['firstStart'], boolean, FirstStartState]>([
  ['is due for a survey at its first search', true, undefined, true, 'surveyDue'],
  ['makes no survey at a later search', false, undefined, true, 'unproven'],
  ['makes no survey if the source has no sealed segment', true, undefined, false, 'unproven'],
  ['keeps only the survey of a stored proof', true, 'wentFurther', true, 'foundNoCopy'],
])('a loaded segment %s', (_, isFirst, stored, hasSealed, expected) => {
  expect(stateWhenLoaded({ isFirst, stored, hasSealed })).toBe(expected);
});

const ALL_FACTS: StartFacts = { shown: 'wentFurther', takeover: 'beforeStart', hasCursor: false };

it.each<[string, FirstStartState, Partial<StartFacts>, FirstStartState]>([
  ['skips its search if all three facts hold', 'surveyDue', {}, 'unsent'],
  ['searches if no parent has sent', 'surveyDue', { shown: 'foundNoCopy' }, 'foundNoCopy'],
  ['searches if its takeover may be late', 'surveyDue', { takeover: 'maybeLate' }, 'foundNoCopy'],
  ['searches if it had a cursor at its takeover', 'surveyDue', { takeover: undefined }, 'foundNoCopy'],
  ['searches if an earlier owner has stored a cursor since', 'surveyDue', { hasCursor: true }, 'foundNoCopy'],
  ['drops a proof that the store no longer has', 'foundNoCopy', { shown: undefined }, 'unproven'],
  ['stays due for its survey if the store has no proof', 'surveyDue', { shown: undefined }, 'surveyDue'],
])('a starting segment %s', (_, state, facts, expected) => {
  expect(stateAtStart(state, { ...ALL_FACTS, ...facts })).toBe(expected);
});

it.each<[FirstStartState, CursorRecord['firstStart'], CursorRecord['firstStart']]>([
  ['unproven', undefined, undefined],
  ['surveyDue', undefined, undefined],
  ['foundNoCopy', 'foundNoCopy', 'wentFurther'],
  ['wentFurther', 'wentFurther', 'wentFurther'],
  ['unsent', 'wentFurther', 'wentFurther'],
])('in the state %s, the cursor says %s before a stored send, and %s after it', (state, before, after) => {
  expect([proofOf(state), proofOf(stateAfterSend(state))]).toEqual([before, after]);
});
