import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  boundariesOf,
  equalShapes,
  joinShapes,
  type Shape,
  shapeOf,
} from '../../../src/modules/join-lattice/internal.js';
import {
  createLayout,
  equalWidthCount,
  isEqualWidth,
  type Layout,
  mergeSegments,
  parseLayout,
  pruneSegment,
  splitSegment,
} from '../../../src/modules/layout/index.js';
import { equalWidthSplits, formatRange } from '../../../src/modules/ring/index.js';
import {
  applyShape,
  goalShape,
  type Operation,
  planOperations,
} from '../../../src/replication/layout-changes/index.js';
import { arbLayoutHistory, arbShape, layoutAfter } from '../../../src/testing/layouts.js';
import { cases } from '../../support/cases.js';
import { executeOperation } from '../../support/execute-operation.js';

const nowMs = 1_700_000_000_000;
const pulsar = { maxBuckets: 1024 };

/** Executes the operations of a plan like a Pulsar broker. */
function executed(layout: Layout, operations: readonly Operation[]): Layout {
  return operations.reduce((now, operation) => executeOperation(now, operation, nowMs), layout);
}

/** A layout with segments at these boundaries, each with the given number of equal-width buckets. */
function layoutAt(boundaries: number[], ...buckets: number[]): Layout {
  const layout = createLayout({ boundaries, buckets: 1, nowMs });
  const cells = shapeOf(layout).cells.map(({ range }, i) => ({
    range,
    entryBucketSplits: equalWidthSplits(buckets[i] ?? buckets.at(-1) ?? 1),
  }));
  return applyShape(layout, { cells }, { nowMs });
}

function shapeAt(boundaries: number[], ...buckets: number[]): Shape {
  return shapeOf(layoutAt(boundaries, ...buckets));
}

function inShort(operation: Operation): string {
  if (operation.type === 'merge') return `merge ${operation.leftId} ${operation.rightId}`;
  if (operation.type === 'split') return `split ${operation.segmentId}`;
  return `rebucket ${operation.segmentId} to ${operation.buckets}`;
}

function cellsInShort(layout: Layout): string {
  return layout.active.map((s) => `${formatRange(s.range)}:${s.entryBucketSplits.length + 1}`).join(' ');
}

describe('planOperations for a Pulsar broker', () => {
  // The segments of a layout with n equal segments have the ids 0 to n - 1.
  it.each<[string, Layout, Shape, string[]]>([
    ['none if the wanted layout is already reached', layoutAt([0x8000], 2), shapeAt([0x8000], 2), []],
    [
      'a split, then a change to the wanted number of buckets',
      createLayout({ buckets: 4, nowMs }),
      shapeAt([0x8000], 4, 2),
      ['split 0', 'rebucket 1 to 4'],
    ],
    [
      'a merge, then a change to the wanted number of buckets',
      createLayout({ segments: 2, buckets: 4, nowMs }),
      shapeAt([], 4),
      ['merge 0 1', 'rebucket 2 to 4'],
    ],
    [
      'several splits, also of new segments, with ids in the order of creation',
      createLayout({ buckets: 1, nowMs }),
      shapeAt([0x2000, 0x4000, 0x8000, 0xc000], 1),
      ['split 0', 'split 1', 'split 3', 'split 2'],
    ],
    [
      'first merges, then splits, then bucket changes',
      createLayout({ segments: 4, buckets: 1, nowMs }),
      shapeAt([0x8000, 0xa000, 0xc000], 3, 1),
      ['merge 0 1', 'split 2', 'rebucket 4 to 3'],
    ],
    [
      'two merges of three segments to one, from the left',
      createLayout({ segments: 3, buckets: 1, nowMs }),
      shapeAt([], 3),
      ['merge 0 1', 'merge 3 2'],
    ],
  ])(
    'to reach the wanted layout, a Pulsar broker gets the planned operations: %s (C22 operation plans)',
    (_, layout, target, steps) => {
      const plan = planOperations(layout, target, pulsar);
      expect(plan.operations.map(inShort)).toEqual(steps);
      expect(plan.unreachable).toEqual([]);
      expect(shapeOf(executed(layout, plan.operations))).toEqual(target);
    },
  );

  /**
   * Segments can be split only at their midpoints. In these cases, the target boundary is not the midpoint of any segment, so the
   * plan must first merge or split other segments.
   */
  it.each<[string, number[], number[], string[]]>([
    [
      'a segment is merged to the left until its midpoint is wanted, then split',
      [0x2000, 0x8000],
      [0x2000, 0x4000, 0x8000],
      ['merge 0 1', 'split 3', 'split 4'],
    ],
    [
      'a range that ends inside a segment is merged with that segment before any split',
      [0x6000, 0xa000],
      [0x4000, 0x6000, 0x8000, 0xa000, 0xc000],
      ['merge 0 1', 'merge 3 2', 'split 4', 'split 5', 'split 8', 'split 6', 'split 11'],
    ],
    [
      'no merge is needed if the midpoint of a segment is wanted',
      [0x4000, 0xc000],
      [0x4000, 0x8000, 0xc000],
      ['split 1'],
    ],
    [
      'a segment is split first if only that makes a useful merge possible',
      [0x6000, 0xa000],
      // Midpoint splits can never create the boundary 0xd123, and can create 0xa000 only after 0x8000.
      [0x4000, 0x6000, 0x8000, 0xa000, 0xd123],
      ['split 1', 'merge 0 3', 'split 5', 'split 7'],
    ],
    [
      // Order matters: once a segment boundary exists at 0x5000, halving segments can no longer create one at 0x4000.
      'a merge that a split has made possible comes before the next split',
      [0x2000, 0xe000],
      [0x2000, 0x4000, 0x5000, 0x8000, 0xe000],
      ['split 1', 'merge 0 3', 'split 5', 'split 6'],
    ],
  ])('if segments cannot be split at a wanted boundary, %s (C22 operation plans)', (_, boundaries, wanted, steps) => {
    const layout = createLayout({ boundaries, buckets: 1, nowMs });
    const plan = planOperations(layout, shapeAt(wanted, 1), { ...pulsar, base: [] });
    expect(plan.operations.map(inShort)).toEqual(steps);
    const reached = wanted.filter((boundary) => boundary !== 0xd123 && boundary !== 0x5000);
    expect(boundariesOf(shapeOf(executed(layout, plan.operations)))).toEqual(reached);
    expect(plan.unreachable.length).toBe(wanted.length - reached.length);
  });

  it('a topic that is split and merged three times keeps its number of buckets (C3 inherited buckets)', () => {
    const whole = shapeAt([], 4);
    const halves = shapeAt([0x8000], 4);
    let layout = createLayout({ buckets: 4, nowMs });
    for (const target of [halves, whole, halves, whole, halves, whole]) {
      layout = executed(layout, planOperations(layout, target, pulsar).operations);
      expect(shapeOf(layout)).toEqual(target);
    }
  });

  it('two clusters stop planning layout operations even if one cannot create the segment boundaries of the other', () => {
    const [a, b] = [createLayout({ segments: 2, nowMs }), createLayout({ segments: 3, nowMs })];
    const base = b.base ?? [];
    const target = joinShapes(shapeOf(a), shapeOf(b));
    const planA = planOperations(a, target, { ...pulsar, base });
    const planB = planOperations(b, target, { ...pulsar, base });
    expect(planA).toEqual({
      operations: [],
      unreachable: [
        { type: 'boundaries', range: { start: 0, end: 0x7fff }, boundaries: [0x5555] },
        { type: 'boundaries', range: { start: 0x8000, end: 0xffff }, boundaries: [0xaaaa] },
      ],
    });
    expect(planB.unreachable).toEqual([]);
    expect(planOperations(executed(b, planB.operations), target, { ...pulsar, base }).operations).toEqual([]);
  });

  it('if the target layout needs two successive splits and only the first is possible, the segment left unsplit inherits the bucket count of its parent', () => {
    const layout = createLayout({ buckets: 4, nowMs });
    const target = shapeAt([0x8000, 0x9123], 4, 8, 16);
    const plan = planOperations(layout, target, pulsar);
    expect(plan.operations.map(inShort)).toEqual(['split 0', 'rebucket 1 to 4', 'rebucket 2 to 4']);
    expect(plan.unreachable).toEqual([
      { type: 'boundaries', range: { start: 0x8000, end: 0xffff }, boundaries: [0x9123] },
    ]);
    expect(cellsInShort(executed(layout, plan.operations))).toBe('0000-7fff:4 8000-ffff:4');
  });

  it.each<[string, number[], 'unequal' | 'tooMany']>([
    ['not of equal width', [0x1234], 'unequal'],
    ['longer than the host accepts', equalWidthSplits(1025), 'tooMany'],
  ])(
    'a bucket list that is %s is reported as unreachable, and the segment keeps its buckets',
    (_, entryBucketSplits, reason) => {
      const range = { start: 0, end: 0xffff };
      const layout = createLayout({ segments: 2, buckets: 2, nowMs });
      const plan = planOperations(layout, { cells: [{ range, entryBucketSplits }] }, pulsar);
      expect(plan.operations.map(inShort)).toEqual(['merge 0 1', 'rebucket 2 to 2']);
      expect(plan.unreachable).toEqual([{ type: 'buckets', range, entryBucketSplits, reason }]);
    },
  );

  it.each([0, 65537, 1.5, Number.NaN])('planOperations throws if maxBuckets is %d', (maxBuckets) => {
    const layout = createLayout({ nowMs });
    expect(() => planOperations(layout, shapeOf(layout), { ...pulsar, maxBuckets })).toThrow(
      expect.objectContaining({ code: 'invalidArgument', message: expect.stringContaining('maxBuckets is') }),
    );
  });
});

describe('planOperations, for random layouts and targets', () => {
  /** Generates a cluster's layout and a target shape: that of a second cluster, the union of both clusters, or a random one. */
  const histories = fc
    .record({
      segments: fc.integer({ min: 1, max: 7 }),
      own: arbLayoutHistory({ planHost: true }),
      other: arbLayoutHistory({ planHost: true }),
      anything: arbShape({ maxCells: 8 }),
      aim: fc.constantFrom('other', 'join', 'anything'),
    })
    .map(({ segments, own, other, anything, aim }) => {
      const layout = layoutAfter({ ...own, segments });
      const peer = shapeOf(layoutAfter({ ...other, segments }));
      const join = joinShapes(shapeOf(layout), peer);
      const target = aim === 'other' ? peer : aim === 'join' ? join : anything;
      return { layout, target, base: createLayout({ segments, nowMs }).base ?? [] };
    });
  /** Random current and target layouts on a coarse grid, so that reaching the target often requires merges as well as splits. */
  const eighths = [1, 2, 3, 4, 5, 6, 7].map((i) => i * 0x2000);
  const grids = fc
    .record({
      own: fc.subarray(eighths),
      wanted: fc.subarray([...eighths, 0x3000, 0x5000, 0x9123]),
      buckets: fc.integer({ min: 1, max: 5 }),
    })
    .map(({ own, wanted, buckets }) => ({
      layout: createLayout({ boundaries: own, buckets, nowMs }),
      target: shapeAt(
        wanted.sort((a, b) => a - b),
        4,
      ),
      base: [],
    }));
  const worlds = fc.oneof(histories, grids);

  it('a layout plan splits only at target boundaries, preserves the target boundaries that already exist, and reports the unreachable ones (C22 operation plans)', async () => {
    await fc.assert(
      fc.property(worlds, ({ layout, target, base }) => {
        const { operations, unreachable } = planOperations(layout, target, { ...pulsar, base });
        const end = executed(layout, operations);
        expect(end.epoch).toBe(layout.epoch + operations.length);

        const wanted = new Set(boundariesOf(target));
        const reached = boundariesOf(shapeOf(end));
        const missing = unreachable.flatMap((gap) => (gap.type === 'boundaries' ? gap.boundaries : []));
        expect([...reached, ...missing].sort((a, b) => a - b)).toEqual([...wanted]);
        expect(reached).toEqual(expect.arrayContaining(boundariesOf(shapeOf(layout)).filter((b) => wanted.has(b))));
        for (const segment of end.segments.values()) {
          const isMade = segment.createdAtEpoch > layout.epoch;
          if (isMade && segment.parentIds.length === 1) {
            const parent = end.segments.get(segment.parentIds[0] ?? -1);
            if (parent?.range.start !== segment.range.start) expect(wanted).toContain(segment.range.start);
          }
        }
        if (unreachable.length === 0) expect(equalShapes(shapeOf(end), target)).toBe(true);
      }),
      { numRuns: cases(1000) },
    );
  });

  it('after a plan of layout operations is executed, planning for the same target yields no operations (C22 operation plans)', async () => {
    await fc.assert(
      fc.property(worlds, ({ layout, target, base }) => {
        const plan = planOperations(layout, target, { ...pulsar, base });
        const again = planOperations(executed(layout, plan.operations), target, { ...pulsar, base });
        expect(again).toEqual({ operations: [], unreachable: plan.unreachable });
      }),
      { numRuns: cases(1000) },
    );
  });

  it('replanning a layout change after its first operation yields exactly the remaining operations (C22 operation plans)', async () => {
    await fc.assert(
      fc.property(worlds, ({ layout, target, base }) => {
        const plan = planOperations(layout, target, { ...pulsar, base });
        const again = planOperations(executed(layout, plan.operations.slice(0, 1)), target, { ...pulsar, base });
        expect(again).toEqual({ operations: plan.operations.slice(1), unreachable: plan.unreachable });
      }),
      { numRuns: cases(1000) },
    );
  });
});

describe('goalShape, the wanted buckets after an interrupted layout change', () => {
  it('goalShape gives a segment created by a split or merge the bucket boundaries of its parents, whatever buckets the broker assigned (C22 operation plans)', () => {
    const root = createLayout({ buckets: 4, nowMs });
    const split = splitSegment(root, 0, { bucketPolicy: 'divide', nowMs });
    expect(goalShape(split)).toEqual(shapeAt([0x8000], 4));
    const twice = splitSegment(split, 1, { bucketPolicy: 'divide', nowMs });
    expect(goalShape(twice)).toEqual(shapeAt([0x4000, 0x8000], 4));
    const merged = mergeSegments(split, 1, 2, { bucketPolicy: 'sum', nowMs });
    expect(goalShape(merged)).toEqual(shapeAt([], 4));
    const lowered = executeOperation(split, { type: 'rebucket', segmentId: 1, buckets: 3 }, nowMs);
    expect(goalShape(lowered)).toEqual(shapeAt([0x8000], 3, 4));
    const joined = mergeSegments(lowered, 3, 2, { bucketPolicy: 'sum', nowMs });
    expect(goalShape(joined).cells[0]?.entryBucketSplits).toEqual([0x4000, 0x5555, 0x8000, 0xaaaa, 0xc000]);
  });

  it('a segment whose parent was pruned keeps its current buckets instead of inheriting those of the parent (C22 operation plans)', () => {
    const split = splitSegment(createLayout({ buckets: 4, nowMs }), 0, { bucketPolicy: 'divide', nowMs });
    expect(goalShape(pruneSegment(split, 0))).toEqual(shapeAt([0x8000], 2));
    const merged = mergeSegments(split, 1, 2, { bucketPolicy: 'sum', nowMs });
    const half = pruneSegment(pruneSegment(merged, 0), 1);
    expect(half.active[0]?.parentIds).toEqual([2]);
    expect(goalShape(half)).toEqual(shapeAt([], 4));
    const [summed] = merged.active;
    expect(goalShape(pruneSegment(pruneSegment(merged, 0), 2)).cells[0]?.entryBucketSplits).toEqual(
      summed?.entryBucketSplits,
    );
  });

  it('the buckets that a merged segment should inherit do not depend on the order of its parents', () => {
    const uneven = executeOperation(
      createLayout({ segments: 2, nowMs }),
      { type: 'rebucket', segmentId: 1, buckets: 3 },
      nowMs,
    );
    const [left, right] = uneven.active.map(({ segmentId }) => segmentId);
    for (const [first = -1, second = -1] of [
      [left, right],
      [right, left],
    ]) {
      const merged = mergeSegments(uneven, first, second, { bucketPolicy: 'sum', nowMs });
      expect(goalShape(merged)).toEqual(shapeOf(mergeSegments(uneven, first, second, { nowMs })));
    }
  });

  it('a segment does not inherit bucket boundaries from a parent that is a legacy segment', () => {
    const born = { createdAtEpoch: 0, createdAtMs: nowMs };
    const legacy = (segmentId: number) => ({
      ...born,
      segmentId,
      hashRange: { start: 0, end: 0xffff },
      state: 'SEALED',
      childIds: [2, 3],
      sealedAtEpoch: 0,
      sealedAtMs: nowMs,
      legacyTopicName: `persistent://t/n/x-partition-${segmentId}`,
    });
    const half = (segmentId: number, start: number) => ({
      ...born,
      segmentId,
      hashRange: { start, end: start + 0x7fff },
      state: 'ACTIVE',
      parentIds: [0, 1],
      sealedAtEpoch: -1,
      sealedAtMs: -1,
      entryBucketSplits: [0x8000],
    });
    const segments = { 0: legacy(0), 1: legacy(1), 2: half(2, 0), 3: half(3, 0x8000) };
    expect(goalShape(parseLayout({ epoch: 0, nextSegmentId: 4, segments }))).toEqual(shapeAt([0x8000], 2));
  });
});

describe('equalWidthCount', () => {
  it.each<[number[], number | undefined]>([
    [[], 1],
    [[0x8000], 2],
    [[0x4000, 0x5555, 0x8000, 0xaaaa, 0xc000], 12],
    [[0x1234], undefined],
  ])('the smallest number of equal buckets with the boundaries %j is %s', (splits, buckets) => {
    expect(equalWidthCount(splits, 64)).toBe(buckets);
    if (buckets !== undefined) expect(equalWidthCount(splits, buckets)).toBe(buckets);
    expect(equalWidthCount(splits, Math.max(1, (buckets ?? 2) - 1))).toBe(buckets === 1 ? 1 : undefined);
  });

  it.each([0, 65537, 1.5, Number.NaN])('equalWidthCount throws for a limit of %d buckets', (limit) => {
    expect(() => equalWidthCount([], limit)).toThrow(
      expect.objectContaining({
        code: 'invalidArgument',
        message: expect.stringContaining(`bucket limit is ${limit}:`),
      }),
    );
  });

  it('with a limit of 65,536 buckets, equalWidthCount can return one bucket for each hash', () => {
    const all = Array.from({ length: 65535 }, (_, i) => i + 1);
    expect(equalWidthCount(all, 65536)).toBe(65536);
    expect(equalWidthCount(all, 65535)).toBeUndefined();
  });

  it('equalWidthCount returns the smallest number of equal buckets that contain all given boundaries', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 40 }), fc.array(fc.nat(), { maxLength: 5 }), (buckets, picks) => {
        const all = equalWidthSplits(buckets);
        const some = [...new Set(picks.map((pick) => all[pick % all.length] ?? 0x8000))].sort((a, b) => a - b);
        const naive = Array.from({ length: 64 }, (_, i) => i + 1).find((count) => {
          const held = new Set(equalWidthSplits(count));
          return some.every((split) => held.has(split));
        });
        expect(equalWidthCount(some, 64)).toBe(naive);
        expect(isEqualWidth(some)).toBe(equalWidthSplits(some.length + 1).join() === some.join());
      }),
    );
  });
});
