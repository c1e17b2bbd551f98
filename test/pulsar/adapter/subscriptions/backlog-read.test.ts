import { describe, expect, it } from 'vitest';
import {
  type BacklogProgress,
  type BacklogTarget,
  type BacklogVerdict,
  hasNothingToRead,
  judgeBacklogRead,
} from '../../../../src/pulsar/adapter/subscriptions/backlog-read.js';

const entry = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) });
const TARGET: BacklogTarget = { backlog: 3, end: entry(9), upTo: undefined };

describe('hasNothingToRead', () => {
  it.each<[string, boolean, Partial<BacklogTarget>, number]>([
    ['an empty backlog with the cursor at the end', true, { backlog: 0 }, 9],
    ['an empty backlog with the cursor before the end', false, { backlog: 0 }, 8],
    ['an empty backlog with an unknown end', false, { backlog: 0, end: undefined }, 9],
    ['a backlog with the cursor at the end', false, {}, 9],
    ['a cursor at the last wanted entry', true, { upTo: entry(6) }, 6],
    ['a cursor before the last wanted entry', false, { upTo: entry(7) }, 6],
  ])('%s needs no read: %s', (_, hasNothing, target, cursor) => {
    expect(hasNothingToRead({ ...TARGET, ...target }, entry(cursor))).toBe(hasNothing);
  });
});

describe('judgeBacklogRead', () => {
  it.each<[string, BacklogVerdict, Partial<BacklogTarget>, Partial<BacklogProgress>]>([
    ['the last wanted entry', 'reachedUpTo', { upTo: entry(8) }, { count: 1 }],
    ['the full count before the last entry', 'continues', {}, {}],
    ['the full count at the last entry', 'complete', {}, { at: entry(9) }],
    ['the full count and silence', 'complete', {}, { isSilent: true }],
    ['too few entries at the last entry', 'needsRecount', {}, { at: entry(9), count: 2 }],
    ['too few entries and silence', 'needsRecount', {}, { count: 2, isSilent: true }],
    ['too few entries with an unknown end', 'continues', { end: undefined }, { count: 2 }],
    ['the full count with an unknown end', 'complete', { end: undefined }, {}],
  ])('a read that has got %s has the verdict %s', (_, verdict, target, progress) => {
    const usual = { at: entry(8), count: 3, isSilent: false };
    expect(judgeBacklogRead({ ...TARGET, ...target }, { ...usual, ...progress })).toBe(verdict);
  });
});
