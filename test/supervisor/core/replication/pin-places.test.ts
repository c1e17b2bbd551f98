import { describe, expect, it } from 'vitest';
import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { createLayout, type Layout, mergeSegments, splitSegment } from '../../../../src/modules/layout/index.js';
import { pinPlan } from '../../../../src/supervisor/core/replication/index.js';

const there = (entryId: number): SourcePosition => ({ ledgerId: 1n, entryId: BigInt(entryId) });
const nowMs = 1_700_000_000_000;
const halves = createLayout({ segments: 2, nowMs });
const whole = createLayout({ nowMs });

/**
 * Returns how far the pin of each remote segment may move. `cursors` has one value for each source segment: `drained`, or a map
 * from remote segment to checkpoint (an entry id).
 */
function places(source: Layout, remote: Layout, cursors: Record<number, Record<number, number> | 'drained'>) {
  const records = Object.entries(cursors).map(([segmentId, checkpoints]) => {
    const isDrained = checkpoints === 'drained';
    const list = Object.entries(isDrained ? {} : checkpoints).map(([id, at]) => [Number(id), there(at)] as const);
    return [Number(segmentId), { session: 1, drained: isDrained, skipped: [], checkpoints: new Map(list) }] as const;
  });
  return Object.fromEntries(
    [...pinPlan(source, remote, new Map(records), false).places].map(([id, at]) => [id, Number(at.entryId)]),
  );
}

/** Returns a copy of the layout in which every segment is a legacy segment. */
const classic = (layout: Layout): Layout => ({
  ...layout,
  segments: new Map(
    [...layout.segments].map(([id, one]) => [id, { ...one, legacyTopicName: `persistent://t/n/x-${id}` }]),
  ),
});

describe('how far the pin on the remote may move (R15 read-back)', () => {
  it.each<[string, Record<number, unknown>, Record<number, number>]>([
    [
      'the lowest checkpoint of all source segments that overlap',
      places(halves, whole, { 0: { 0: 9 }, 1: { 0: 4 } }),
      { 0: 4 },
    ],
    ['the lowest checkpoint, in any order of segments', places(halves, whole, { 0: { 0: 4 }, 1: { 0: 9 } }), { 0: 4 }],
    ['unknown while a source segment has no checkpoint', places(halves, whole, { 0: { 0: 9 }, 1: {} }), {}],
    ['unknown while a source segment has no cursor', places(halves, whole, { 1: { 0: 4 } }), {}],
    [
      'not affected by segments that do not overlap',
      places(halves, halves, { 0: { 0: 9 }, 1: { 1: 4 } }),
      { 0: 9, 1: 4 },
    ],
    [
      'not affected by drained segments',
      places(splitSegment(whole, 0, { nowMs }), whole, { 0: 'drained', 1: { 0: 9 }, 2: { 0: 4 } }),
      { 0: 4 },
    ],
    [
      'unknown while the known source layout lacks the segments that have replaced a drained one',
      places(halves, whole, { 0: 'drained', 1: { 0: 4 } }),
      {},
    ],
    ['unknown when all source segments are drained', places(halves, whole, { 0: 'drained', 1: 'drained' }), {}],
    [
      'the lowest checkpoint of all source segments in a classic remote segment',
      places(halves, classic(halves), { 0: { 0: 9 }, 1: { 0: 5, 1: 4 } }),
      { 0: 5 },
    ],
    [
      'the lowest checkpoint of all classic source segments',
      places(classic(halves), halves, { 0: { 0: 9, 1: 3 }, 1: { 0: 5, 1: 4 } }),
      { 0: 5, 1: 3 },
    ],
  ])('the position to which the pin of a remote segment may move is %s', (_, found, expected) => {
    expect(found).toEqual(expected);
  });

  it('the pin of a remote segment advances only to the lowest checkpoint among the undrained source segments that send to it', () => {
    const source = splitSegment(whole, 0, { nowMs });
    const remote = mergeSegments(halves, 0, 1, { nowMs });
    expect(places(source, remote, { 0: { 0: 1, 1: 2 }, 1: { 0: 3, 2: 6 }, 2: { 1: 1, 2: 5 } })).toEqual({ 0: 1, 1: 1 });
    expect(places(source, remote, { 0: 'drained', 1: { 0: 3, 2: 6 }, 2: { 1: 1, 2: 5 } })).toEqual({
      0: 3,
      1: 1,
      2: 5,
    });
  });
});
