import { describe, expect, it } from 'vitest';
import { type HeirFacts, type LastCopyFacts, lastCopyFate } from '../../../../src/supervisor/core/replication/index.js';

const ACTIVE: LastCopyFacts = {
  segment: 'same',
  isSealed: false,
  hasPosition: true,
  isUnchecked: false,
  areCursorsOnRemote: false,
};
const SEALED: LastCopyFacts = { ...ACTIVE, isSealed: true };
const PRUNED: LastCopyFacts = { ...ACTIVE, segment: 'pruned' };
const REPLACED: LastCopyFacts = { ...ACTIVE, segment: 'replaced' };
const ON_REMOTE = { areCursorsOnRemote: true };
const NO_HEIRS: HeirFacts = { shownBy: undefined, isOnlyPinned: false, later: [] };

describe('the fate of a last copy before the heirs are asked', () => {
  it.each<[string, string, LastCopyFacts]>([
    ['keep', 'its segment is active', ACTIVE],
    ['askHeirs', 'its segment is sealed', SEALED],
    ['keep', 'its sealed segment has only floors', { ...SEALED, hasPosition: false }],
    ['askHeirs', 'its segment is pruned', PRUNED],
    ['askHeirs', 'its pruned segment had only floors', { ...PRUNED, hasPosition: false }],
    ['keep', 'its segment was pruned unchecked', { ...PRUNED, isUnchecked: true }],
    ['askHeirs', 'it is unchecked, but the remote has the cursors', { ...PRUNED, ...ON_REMOTE, isUnchecked: true }],
    ['forget', 'the remote is a new topic', REPLACED],
    ['keep', 'the new topic can also be a restored one', { ...REPLACED, isUnchecked: true }],
  ])('is %s if %s', (fate, _, facts) => {
    expect(lastCopyFate(facts)).toBe(fate);
  });
});

describe('the fate of a last copy in a sealed segment', () => {
  it.each<[string, HeirFacts['shownBy']]>([
    ['keep', 'watermarks'],
    ['keep', 'floors'],
    ['distrustHeirs', 'less'],
    ['distrustHeirs', 'unknown'],
    ['distrustHeirs', undefined],
  ])('is %s if the heirs show: %s', (fate, shownBy) => {
    expect(lastCopyFate(SEALED, { ...NO_HEIRS, shownBy, later: ['pruned'] })).toBe(fate);
  });
});

describe('the fate of a last copy in a pruned segment', () => {
  it.each<[string, string, Partial<LastCopyFacts>, Partial<HeirFacts>]>([
    ['forget', 'the watermarks of the heirs show it', {}, { shownBy: 'watermarks' }],
    ['keep', 'only floors show it', {}, { shownBy: 'floors', later: ['pruned'] }],
    ['keep', 'the cursor names no later segment', ON_REMOTE, {}],
    ['forget', 'cursors on the remote name a later segment', ON_REMOTE, { later: ['kept'] }],
    ['keep', 'cursors on the remote lack the pinned copy', ON_REMOTE, { later: ['kept'], isOnlyPinned: true }],
    ['keep', 'other cursors name no later pruned segment', {}, { later: ['kept'] }],
    ['forget', 'other cursors name a later pruned segment', {}, { later: ['kept', 'pruned'] }],
    ['forget', 'other cursors name such a segment, and lack the copy', {}, { later: ['pruned'], isOnlyPinned: true }],
    ['forget', 'it had only floors, and the cursor names a later segment', { hasPosition: false }, { later: ['kept'] }],
  ])('is %s if %s', (fate, _, facts, heirs) => {
    expect(lastCopyFate({ ...PRUNED, ...facts }, { ...NO_HEIRS, ...heirs })).toBe(fate);
  });
});
