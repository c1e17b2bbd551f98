/** Segment 1, a child of segment 0, is replicated up to entry 5. Its last copy is in remote segment 7. */
import { expect, it } from 'vitest';
import { createLayout, pruneSegment, splitSegment } from '../../../../src/modules/layout/index.js';
import {
  type CursorRecord,
  DELETED_PARENTS,
  type FactsFor,
  type RewindFacts,
  type RewindFindings,
  rewinds,
  stepBack,
  vouchesForParents,
} from '../../../../src/supervisor/core/replication/index.js';

type State = FactsFor<'position'>;

const at = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) });
const NOW_MS = 9_000;
const FOUND_MS = 8_000;
const LAYOUT = splitSegment(createLayout({ segments: 1, nowMs: 1_000 }), 0, { nowMs: 2_000 });
const PARENT_DELETED = { sourceLayout: pruneSegment(LAYOUT, 0) };
const COPY = { segmentId: 7, createdAtMs: 1_000, position: at(50) };
const EMPTY: CursorRecord = { session: 1, drained: false, skipped: [], checkpoints: new Map() };
const WITH_COPY = { ...EMPTY, lastCopies: [COPY] };
const CURSOR = { ...WITH_COPY, settled: at(5), checkpoints: new Map([[7, at(50)]]) };
const EARLIER = { ...CURSOR, settled: at(4), lastCopies: [{ ...COPY, position: at(49) }] };
const RESENDING = { ...EMPTY, lastCopies: [], stepBack: stepBack('remote', FOUND_MS, undefined, at(5)) };
const REPORTED: CursorRecord = {
  ...RESENDING,
  losses: [{ certainty: 'possible', atMs: NOW_MS, cause: DELETED_PARENTS }],
};
const KEPT: State = { segment: 'same', entry: 'same' };
const GONE: State = { segment: 'same', entry: 'gone' };
const DELETED: State = { segment: 'same', entry: 'deleted' };
const PRUNED: State = { segment: 'pruned', entry: 'none' };
const FACTS: RewindFacts = {
  segmentId: 1,
  sourceLayout: LAYOUT,
  nowMs: NOW_MS,
  hasWindows: false,
  withSource: true,
  withRemote: true,
  isSent: false,
  source: { ...KEPT, note: 'same' },
  storedBefore: CURSOR,
  stored: CURSOR,
};

const source = (facts: Partial<RewindFacts['source']>) => ({ source: { ...FACTS.source, ...facts } });
const subscription = (entryId: number, hasPassedNew = false) => ({
  subscription: { record: CURSOR, reached: at(8), acknowledged: at(entryId), hasPassedNew },
});
const copies = (state: State, record: CursorRecord = CURSOR, stored = record) => ({
  copies: { record, stored, atMs: FOUND_MS, states: (record.lastCopies ?? []).map((copy) => ({ copy, state })) },
});
const runAfter = (entryId?: number) => ({
  copyRun: { ...(entryId !== undefined && { after: at(entryId) }), upTo: at(5), lowest: at(0), earliestMs: 0 },
});
const parent = (state: State) => ({
  ancestors: [{ segmentId: 0, record: { ...CURSOR, drained: true }, states: [state] }],
});
const sourceBack = (from: number, to: number) => ({
  settled: at(from),
  stepBack: stepBack('source', NOW_MS, at(from), at(to)),
});
const renamedAfter = (entryId: number) => ({
  renamed: { atMs: NOW_MS, after: at(entryId) },
  lastCopies: [{ ...COPY, position: at(entryId) }],
});

interface Case {
  readonly facts?: Partial<RewindFacts>;
  /** The decision must ask for exactly these, in this order. */
  readonly found?: RewindFindings;
  readonly cursors?: Record<number, CursorRecord>;
}

const CASES: Record<string, Case> = {
  'a check of an intact source asks for nothing more': { facts: { withRemote: false } },
  'no cursor moves if both clusters are intact': { found: copies(KEPT) },
  'a source that lacks the last entry continues at its subscription': {
    facts: source(GONE),
    found: subscription(3),
    cursors: { 1: { ...WITH_COPY, ...sourceBack(3, 8) } },
  },
  'a source that has deleted the last entry and lacks its note continues at its subscription': {
    facts: source({ entry: 'deleted', note: 'earlier' }),
    found: subscription(3),
    cursors: { 1: { ...WITH_COPY, ...sourceBack(3, 8) } },
  },
  'a restored source never continues after the cursor': {
    facts: source(GONE),
    found: subscription(7),
    cursors: { 1: { ...WITH_COPY, ...sourceBack(5, 8) } },
  },
  'a restored source whose subscription has passed new entries starts at its first entry': {
    facts: source(GONE),
    found: subscription(3, true),
    cursors: { 1: { ...WITH_COPY, stepBack: stepBack('source', NOW_MS, undefined, at(8)) } },
  },
  'a restored source gets a new producer name for dedup windows': {
    facts: { ...source(GONE), hasWindows: true },
    found: subscription(3),
    cursors: { 1: { ...EMPTY, ...sourceBack(3, 8), ...renamedAfter(3) } },
  },
  'a drained segment that takes entries again continues at its cursor, without checkpoints': {
    facts: { ...source({ segment: 'reopened' }), storedBefore: { ...CURSOR, drained: true } },
    cursors: { 1: { ...WITH_COPY, ...sourceBack(5, 5) } },
  },
  'a range that is no longer empty is read again, without checkpoints and without a report': {
    facts: { ...source({ entry: 'shifted' }), stored: { ...CURSOR, emptyUpTo: at(9) } },
    cursors: { 1: { ...WITH_COPY, settled: at(5) } },
  },
  'a remote that has kept some copies gets the later ones again, and a deleted parent is no loss': {
    facts: PARENT_DELETED,
    found: { ...copies(GONE), complete: { upTo: at(2) } },
    cursors: { 1: { ...RESENDING, settled: at(2), stepBack: stepBack('remote', FOUND_MS, at(2), at(5)) } },
  },
  'the entries that have come from the remote need no second reading, so their deletion is no loss': {
    found: { ...copies(GONE, { ...CURSOR, ...runAfter(2) }), complete: { upTo: at(2) } },
    cursors: {
      1: { ...RESENDING, ...runAfter(2), settled: at(5), stepBack: stepBack('remote', FOUND_MS, at(5), at(5)) },
    },
  },
  'an own entry before those of the remote is sent again': {
    found: { ...copies(GONE, { ...CURSOR, ...runAfter(3) }), complete: { upTo: at(2) } },
    cursors: {
      1: { ...RESENDING, ...runAfter(3), settled: at(2), stepBack: stepBack('remote', FOUND_MS, at(2), at(5)) },
    },
  },
  'a segment with only entries of the remote does not vouch for a deleted parent': {
    facts: PARENT_DELETED,
    found: { ...copies(GONE, { ...CURSOR, ...runAfter() }), complete: { upTo: undefined } },
    cursors: { 1: { ...REPORTED, ...runAfter() } },
  },
  'a remote whose segment is undone gets all entries again': {
    found: { ...copies({ segment: 'undone', entry: 'none' }), complete: { upTo: undefined } },
    cursors: { 1: RESENDING },
  },
  'a remote that has lost all copies may have lost those of a deleted parent': {
    facts: PARENT_DELETED,
    found: { ...copies(GONE), complete: { upTo: undefined } },
    cursors: { 1: REPORTED },
  },
  'a parent that is deleted after the restore was found is reported too': {
    facts: PARENT_DELETED,
    found: copies(KEPT, RESENDING),
    cursors: { 1: REPORTED },
  },
  'a deleted parent is reported once for each restore': {
    facts: PARENT_DELETED,
    found: { ...copies(KEPT, REPORTED), ancestors: [], prunedAncestors: { lost: undefined } },
  },
  'a pruned remote segment alone is no restore': { found: { ...copies(PRUNED), ancestors: [] } },
  'a deleted copy is no restore if the stored cursor covers it': { found: copies(DELETED) },
  'a deleted copy that the pin should keep is sent again from the stored cursor': {
    found: copies(DELETED, CURSOR, EARLIER),
    cursors: { 1: EARLIER },
  },
  'a watermark of an entry that the source lacks shows a restore of source and cursors': {
    facts: { hasWindows: true },
    found: { ...copies(KEPT), strangeWatermark: { position: at(9) } },
    cursors: { 1: { ...EMPTY, ...sourceBack(5, 9), ...renamedAfter(5) } },
  },
  'no cursor moves if the source has the entries of all watermarks': {
    facts: { hasWindows: true },
    found: { ...copies(KEPT), strangeWatermark: { position: undefined } },
  },
  'a check of the remote alone does not compare watermarks with the source': {
    facts: { hasWindows: true, withSource: false },
    found: copies(KEPT),
  },
  'a segment without copies reopens a parent whose copies are lost': {
    found: { ...copies(KEPT, EMPTY), ...parent(GONE) },
    cursors: { 0: CURSOR },
  },
  'a parent whose copies are kept stays drained': { found: { ...copies(KEPT, EMPTY), ...parent(KEPT) } },
  'the last entry of a read-back does not vouch for the parents': {
    found: { ...copies(KEPT, WITH_COPY), ...parent(GONE) },
    cursors: { 0: CURSOR },
  },
  'a segment that is still being sent again does not vouch for its parents': {
    found: { ...copies(KEPT, { ...RESENDING, ...EARLIER }), ...parent(GONE) },
    cursors: { 0: CURSOR },
  },
  'a segment that is sent completely vouches for its parents before its cursor is stored': {
    facts: { isSent: true },
    found: copies(KEPT, WITH_COPY),
  },
};

it.each(Object.entries(CASES))('%s', (_, { facts, found = {}, cursors = {} }) => {
  const all = { ...FACTS, ...facts };
  const findings = Object.entries(found);
  for (const [i, [needs]] of findings.entries()) {
    expect(rewinds(all, Object.fromEntries(findings.slice(0, i)))).toMatchObject({ needs });
  }
  const result = rewinds(all, found);
  expect('cursors' in result ? Object.fromEntries(result.cursors) : result).toEqual(cursors);
});

it.each<[string, Partial<RewindFacts>, RewindFindings, string]>([
  ['the last entry', source({ entry: 'unknown' }), {}, 'does not deliver'],
  ['the note of a deleted entry', source({ entry: 'deleted', note: 'unknown' }), {}, 'cannot be read'],
  ['the last copy', {}, copies({ segment: 'same', entry: 'unknown' }), 'does not deliver'],
])('there is no decision while %s is unknown', (_, facts, found, reason) => {
  expect(() => rewinds({ ...FACTS, ...facts }, found)).toThrow(reason);
});

it.each<[State[], boolean]>([
  [[], false],
  [[PRUNED], false],
  [[KEPT, GONE], false],
  [[KEPT, PRUNED], true],
])('an ancestor with the copies %j vouches for its parents: %s', (states, expected) => {
  expect(vouchesForParents(states)).toBe(expected);
});

it('a deleted parent is reported unless its kept cursor proves that the remote has its copies', () => {
  const stored = { storedBefore: RESENDING, stored: RESENDING };
  const facts = { ...FACTS, ...PARENT_DELETED, ...stored, hasWindows: true, areCursorsOnRemote: false };
  const found = {
    copies: { record: RESENDING, states: [], atMs: FOUND_MS, stored: RESENDING },
    strangeWatermark: { position: undefined },
  };
  expect(rewinds(facts, found)).toEqual({ needs: 'hasPrunedCopies' });
  expect(rewinds(facts, { ...found, hasPrunedCopies: false })).toEqual({ cursors: new Map([[1, REPORTED]]) });
  expect(rewinds(facts, { ...found, hasPrunedCopies: true })).toEqual({ needs: 'ancestors' });
});
