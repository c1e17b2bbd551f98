import { expect, it } from 'vitest';
import { joinBuffers, parseEntry, parseSourcePosition, writeEntry } from '../../../../src/modules/entry/index.js';
import { createLayout, pruneSegment, splitSegment } from '../../../../src/modules/layout/index.js';
import {
  type CursorRecord,
  DELETED_PARENTS,
  stepBack,
  withStepBack,
} from '../../../../src/supervisor/core/replication/index.js';
import {
  deletedUnsent,
  formatStandbyPosition,
  hasArrived,
  type Omission,
  outsideOf,
  parseStandbyPosition,
  sentToEarlierTopic,
} from '../../../../src/supervisor/core/subscriptions/index.js';

const at = parseSourcePosition;
const created = createLayout({ segments: 1, nowMs: 100 });
const split = splitSegment(created, 0, { nowMs: 200 });
const pruned = pruneSegment(split, 0);
const record: CursorRecord = {
  session: 1,
  createdAtMs: 100,
  settled: at('0:9'),
  drained: false,
  skipped: [],
  checkpoints: new Map(),
};
const first = (more: Partial<CursorRecord> = {}) => new Map([[0, { ...record, ...more }]]);
const NONE = new Map<number, CursorRecord>();

/** Judges a copy of `cluster` for a switch from east. The omissions go through a stored failover record first. */
function isProven(omissions: readonly Omission[], position: string, publishTimeMs: number, cluster = 'east'): boolean {
  const stored = formatStandbyPosition({
    ends: new Map(),
    createdAtMs: new Map(),
    arrivals: new Map([[cluster, omissions]]),
  });
  const { arrivals } = parseStandbyPosition(JSON.parse(JSON.stringify(stored))) ?? expect.unreachable();
  const entry = parseEntry(
    joinBuffers(writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'p', publishTimeMs })),
  );
  return hasArrived('east', arrivals, entry, { cluster, position: at(position) });
}

it.each([
  ['has its first segment', created, NONE, 100],
  ['has the cursor of an earlier topic', created, first({ createdAtMs: 50 }), 100],
  ['has only the drained cursor of its first segment', pruned, first({ drained: true }), 100],
  ['has no known segment, and one has vanished before its end', pruned, first(), 200],
  ['was once in that state', pruned, first({ drained: true, beganAtMs: 150 }), 150],
  ['has a known segment beside one that has vanished', pruned, first().set(1, { ...record, createdAtMs: 200 }), 100],
  ['has neither its first segment nor that cursor', pruned, NONE, 0],
])(
  'a copy is proven from the time on at which its topic is known to exist, if the topic %s',
  (_, layout, cursors, sinceMs) => {
    const omissions = outsideOf({ layout, cursors, ledgerIsSegment: false });
    const proven = [-1, 0].map((ms) => isProven(omissions, '0:0', (sinceMs || 100) + ms));
    expect(proven).toEqual([sinceMs === 0, true]);
  },
);

it.each([
  ['0:9', 150, true],
  ['0:9:256', 150, true],
  ['0:10', 150, false],
  ['1:0', 200, true],
  ['1:0', 199, false],
  ['2:0', 200, false],
  ['3:0', 200, false],
])('if ledgers are segments, the copy of %s from the time %i is proven: %s', (position, publishTimeMs, expected) => {
  const cursors = first().set(1, { ...record, createdAtMs: 200, settled: at('1:4') });
  expect(isProven(outsideOf({ layout: split, cursors, ledgerIsSegment: true }), position, publishTimeMs)).toBe(
    expected,
  );
});

it.each(['source', 'remote', 'cursors'] as const)(
  'a later step back of the side %s does not hide what the source has forgotten',
  (side) => {
    const restored = withStepBack(record, stepBack('source', 300, at('0:2'), at('0:5')));
    const cursors = new Map([[0, withStepBack(restored, stepBack(side, 400, at('0:7'), at('0:9')))]]);
    const omissions = outsideOf({ layout: created, cursors, ledgerIsSegment: false });
    expect(['0:2', '0:3'].map((position) => isProven(omissions, position, 150))).toEqual([true, false]);
  },
);

it.each([
  ['a checkpoint in this topic', created, { remoteCreatedAtMs: { 0: 100 } }, true],
  ['a checkpoint in a pruned segment', pruned, { remoteCreatedAtMs: { 0: 100 } }, true],
  ['a checkpoint in an earlier topic', created, { remoteCreatedAtMs: { 0: 50 } }, false],
  ['a checkpoint in an earlier topic, whose id is pruned', pruned, { remoteCreatedAtMs: { 0: 50 } }, false],
  [
    'a copy in a segment that the topic never had',
    created,
    { lastCopies: [{ segmentId: 3, createdAtMs: 99, position: at('0:9') }] },
    false,
  ],
])(
  'a cursor with %s proves the arrival of its entries only if they went to the present topic',
  (_, layout, more, expected) => {
    const omissions = sentToEarlierTopic(first(more), layout, 100);
    expect([isProven(omissions, '0:9', 150, 'west'), isProven(omissions, '0:10', 150, 'west')]).toEqual([
      expected,
      true,
    ]);
  },
);

it.each([
  ['has all cursors', first(), true],
  ['has begun again without cursors', NONE, false],
  ['was restored', first({ losses: [{ certainty: 'possible', atMs: 300, cause: DELETED_PARENTS }] }), false],
])(
  'the pruned messages of a third cluster are proven only if the old cluster has kept them: it %s',
  (_, cursors, expected) => {
    const omissions = deletedUnsent(cursors, { layout: pruned, cursors: first(), ledgerIsSegment: false }, 300);
    expect([isProven(omissions, '0:1', 150, 'north'), isProven(omissions, '1:1', 300, 'north')]).toEqual([
      expected,
      true,
    ]);
  },
);
