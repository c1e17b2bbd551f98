/** Tests each auto-scaling rule of PIP-483 and PIP-486 at its thresholds, and the invariants of all policy decisions. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { IsthmusError } from '../../../src/modules/errors.js';
import { shapeOf } from '../../../src/modules/join-lattice/index.js';
import {
  createLayout,
  type Layout,
  mergeSegments,
  parseLayout,
  pruneSegment,
  rebucketSegment,
  splitSegment,
} from '../../../src/modules/layout/index.js';
import { siblingBoundaries } from '../../../src/modules/merge-rule/index.js';
import { NO_MARKS } from '../../../src/modules/merge-rule/peer-state.js';
import { equalWidthSplits, unionBoundaries } from '../../../src/modules/ring/index.js';
import type { PolicyDecision, PolicyView, SegmentLoad } from '../../../src/replication/convergence/policy.js';
import { thresholdPolicy } from '../../../src/replication/convergence/threshold-policy.js';
import { DEFAULT_THRESHOLDS, type ThresholdSettings } from '../../../src/replication/convergence/threshold-settings.js';
import { arbLayout } from '../../../src/testing/layouts.js';
import { cases } from '../../support/cases.js';

const nowMs = 1_700_000_000_000;
const HOUR = 3_600_000;

type Rates = Partial<SegmentLoad>;

function load(rates: Rates = {}): SegmentLoad {
  return { msgRateIn: 0, bytesRateIn: 0, msgRateOut: 0, bytesRateOut: 0, changedAtMs: nowMs - HOUR, ...rates };
}

function loads(...rates: readonly Rates[]): Map<number, SegmentLoad> {
  return new Map(rates.map((rate, id) => [id, load(rate)]));
}

function coldLoads(layout: Layout): Map<number, SegmentLoad> {
  return new Map(layout.active.map(({ segmentId }) => [segmentId, load()]));
}

/** Builds a policy input. Defaults: equal segments with one bucket each, no load reports, no consumers, and high size limits. */
function view(over: Partial<PolicyView> & { readonly segments?: number; readonly buckets?: number } = {}): PolicyView {
  const { segments = 2, buckets = 1, ...rest } = over;
  return {
    layout: createLayout({ segments, buckets, nowMs: nowMs - HOUR }),
    loads: new Map(),
    consumers: 0,
    caps: { maxSegments: 65536, maxEntryBucketsPerSegment: 65536 },
    nowMs,
    ...rest,
  };
}

function decide(over: Parameters<typeof view>[0], settings: Partial<ThresholdSettings> = {}): PolicyDecision {
  return thresholdPolicy(settings).decide(view(over));
}

/** Writes an action in one line: `split 1 consumer-count`, `rebucket 0,1 to 4 at-max-segments`, `none`. */
function told({ action }: PolicyDecision): string {
  if (action === undefined) return 'none';
  if (action.type === 'split') return `split ${action.segmentId} ${action.reason}`;
  return `rebucket ${action.segmentIds.join()} to ${action.buckets} ${action.reason}`;
}

const marksOf = (decision: PolicyDecision) => decision.coldMarks.segments;
const busy = { msgRateIn: 1_000 };
const hot = { msgRateIn: 10_001 };
const ago = (ms: number) => nowMs - ms;

describe('rule A: more consumers than segments (PIP-483, PIP-486)', () => {
  it.each<[string, Parameters<typeof view>[0], Partial<ThresholdSettings>, string]>([
    [
      'if there are more consumers than segments, the busiest segment is split',
      { consumers: 3, loads: loads({ msgRateIn: 1_500 }, { msgRateIn: 2_000 }) },
      {},
      'split 1 consumer-count',
    ],
    [
      'if there are more consumers than segments, the lower id decides between two equally busy segments',
      { consumers: 3, loads: loads(busy, busy) },
      {},
      'split 0 consumer-count',
    ],
    [
      'for consumers, a segment is split if it receives exactly the minimum rate',
      { consumers: 3, loads: loads({}, busy) },
      {},
      'split 1 consumer-count',
    ],
    [
      'for consumers, segments get more buckets and no split if all are below the minimum rate',
      { consumers: 3, loads: loads({}, { msgRateIn: 999 }) },
      {},
      'rebucket 0,1 to 2 below-split-rate-floor',
    ],
    [
      'if there are as many consumers as segments, the policy changes nothing',
      { consumers: 2, loads: loads(busy, busy) },
      {},
      'none',
    ],
    [
      'if there are more consumers than segments during the split cooldown, the policy changes nothing',
      { consumers: 3, loads: loads(busy, busy), lastSplitAtMs: ago(59_999) },
      {},
      'none',
    ],
    [
      'a segment is split as soon as the split cooldown has passed',
      { consumers: 3, loads: loads(busy, busy), lastSplitAtMs: ago(60_000) },
      {},
      'split 0 consumer-count',
    ],
    [
      'the cooldowns of merges and rebuckets do not delay a split',
      { consumers: 3, loads: loads(busy, busy), lastMergeAtMs: nowMs, lastRebucketAtMs: nowMs },
      {},
      'split 0 consumer-count',
    ],
    [
      'a missing load counts as a load of zero',
      { consumers: 3 },
      { splitVsRebucketMinMsgRateIn: 0 },
      'split 0 consumer-count',
    ],
    [
      'a segment without a load is below every minimum rate above zero',
      { consumers: 3 },
      {},
      'rebucket 0,1 to 2 below-split-rate-floor',
    ],
    [
      'a topic with the most segments that the settings allow gets more buckets instead of a split',
      { consumers: 3, loads: loads(busy, busy) },
      { maxSegments: 2 },
      'rebucket 0,1 to 2 at-max-segments',
    ],
    [
      'a topic with more segments than the settings allow gets more buckets instead of a split',
      { consumers: 3, loads: loads(busy, busy) },
      { maxSegments: 1 },
      'rebucket 0,1 to 2 at-max-segments',
    ],
    [
      'a topic with one segment less than the settings allow can still be split',
      { consumers: 3, loads: loads(busy, busy) },
      { maxSegments: 3 },
      'split 0 consumer-count',
    ],
    [
      'a topic with the most segments that all clusters allow gets more buckets instead of a split',
      { consumers: 3, loads: loads(busy, busy), caps: { maxSegments: 2, maxEntryBucketsPerSegment: 8 } },
      {},
      'rebucket 0,1 to 2 at-max-segments',
    ],
    ['segments get no more buckets while there are enough for all consumers', { consumers: 4, buckets: 2 }, {}, 'none'],
    [
      'the number of buckets is rounded up to a power of two',
      { consumers: 5, segments: 1, buckets: 4 },
      {},
      'rebucket 0 to 8 below-split-rate-floor',
    ],
    [
      'a number of buckets that is a power of two is not rounded up',
      { consumers: 8, segments: 2, buckets: 2 },
      {},
      'rebucket 0,1 to 4 below-split-rate-floor',
    ],
    [
      'all segments get more buckets in one decision',
      { consumers: 10, segments: 4 },
      { maxSegments: 4 },
      'rebucket 0,1,2,3 to 4 at-max-segments',
    ],
    [
      'segments get no more buckets than the settings allow',
      { consumers: 5_000, segments: 1 },
      { maxEntryBucketsPerSegment: 8 },
      'rebucket 0 to 8 below-split-rate-floor',
    ],
    [
      'segments get no more buckets than the settings allow, even if that is no power of two',
      { consumers: 5, segments: 1 },
      { maxEntryBucketsPerSegment: 6 },
      'rebucket 0 to 6 below-split-rate-floor',
    ],
    [
      'segments get no more buckets than all clusters allow',
      { consumers: 5_000, segments: 1, caps: { maxSegments: 9, maxEntryBucketsPerSegment: 16 } },
      {},
      'rebucket 0 to 16 below-split-rate-floor',
    ],
    [
      'if the segments already have the most buckets allowed, additional consumers change nothing',
      { consumers: 5_000, segments: 1, buckets: 8 },
      { maxEntryBucketsPerSegment: 8 },
      'none',
    ],
    [
      'segments get no more buckets during the cooldown after a bucket change',
      { consumers: 3, lastRebucketAtMs: ago(59_999) },
      {},
      'none',
    ],
    [
      'segments get more buckets as soon as the cooldown after a bucket change has passed',
      { consumers: 3, lastRebucketAtMs: ago(60_000) },
      {},
      'rebucket 0,1 to 2 below-split-rate-floor',
    ],
    [
      'the cooldowns after splits and merges do not delay a bucket change',
      { consumers: 3, lastSplitAtMs: nowMs, lastMergeAtMs: nowMs },
      {},
      'rebucket 0,1 to 2 below-split-rate-floor',
    ],
  ])('the threshold policy follows rule A (more consumers than segments): %s', (_, over, settings, expected) => {
    expect(told(decide(over, settings))).toBe(expected);
  });

  it('the auto-scaling policy adds buckets only to segments that have too few, in the order of their segment ids', () => {
    const layout = rebucketSegment(createLayout({ segments: 4, buckets: 1, nowMs }), 0, equalWidthSplits(4), { nowMs });
    expect(told(decide({ layout, consumers: 10 }, { maxSegments: 4 }))).toBe('rebucket 1,2,3 to 4 at-max-segments');
  });

  it('the auto-scaling policy adds no buckets if the topic already has a bucket per consumer, even if they are unevenly spread over segments', () => {
    const layout = rebucketSegment(createLayout({ segments: 2, buckets: 1, nowMs }), 0, equalWidthSplits(3), { nowMs });
    expect(told(decide({ layout, consumers: 4 }))).toBe('none');
    expect(told(decide({ layout, consumers: 5 }))).toBe('rebucket 1,2 to 4 below-split-rate-floor');
  });

  it("auto-scaling skips a bucket change if the segment's existing and new bucket boundaries together would exceed the bucket limit (C12 manual operations)", () => {
    const layout = createLayout({ segments: 1, buckets: 3, nowMs });
    const to4 = 'rebucket 0 to 4 below-split-rate-floor';
    // Overlaying three equal buckets with four equal buckets gives six buckets, which exceeds a limit of five.
    expect(told(decide({ layout, consumers: 4 }, { maxEntryBucketsPerSegment: 5 }))).toBe('none');
    expect(told(decide({ layout, consumers: 4 }, { maxEntryBucketsPerSegment: 6 }))).toBe(to4);
  });

  it('if there are more consumers than segments, a segment whose range has only one hash is still not split', () => {
    const layout = createLayout({ boundaries: [1], nowMs });
    const rates = loads({ msgRateIn: 90_000 }, { msgRateIn: 2_000 });
    expect(told(decide({ layout, consumers: 3, loads: rates }))).toBe('split 1 consumer-count');
  });
});

describe('rule B: traffic over a split threshold (PIP-483)', () => {
  const thresholds = [
    ['msgRateIn', 10_000],
    ['bytesRateIn', 50_000_000],
    ['msgRateOut', 50_000],
    ['bytesRateOut', 250_000_000],
  ] as const;

  it.each(thresholds)(
    'a segment is split if its %s is above the split threshold, but not if it equals the threshold',
    (rate, threshold) => {
      expect(told(decide({ loads: loads({}, { [rate]: threshold }) }))).toBe('none');
      expect(told(decide({ loads: loads({}, { [rate]: threshold + 1 }) }))).toBe(`split 1 ${rate}`);
    },
  );

  it.each<[string, Parameters<typeof view>[0], Partial<ThresholdSettings>, string]>([
    [
      'the segment with the highest ratio of rate to threshold is split',
      { loads: loads({ msgRateIn: 11_000 }, { msgRateOut: 60_000 }) },
      {},
      'split 1 msgRateOut',
    ],
    [
      'the highest ratio of a segment counts, not the sum of its ratios',
      { loads: loads({ msgRateIn: 12_000 }, { msgRateIn: 11_000, msgRateOut: 54_000 }) },
      {},
      'split 0 msgRateIn',
    ],
    [
      'of two segments with equal ratios, the one with the lower id is split',
      { loads: loads(hot, hot) },
      {},
      'split 0 msgRateIn',
    ],
    [
      'a topic with the most segments that the settings allow is not split because of its traffic',
      { loads: loads(hot, hot) },
      { maxSegments: 2 },
      'none',
    ],
    [
      'a topic with the most segments that all clusters allow is not split because of its traffic',
      { loads: loads(hot, hot), caps: { maxSegments: 2, maxEntryBucketsPerSegment: 8 } },
      {},
      'none',
    ],
    [
      'a split may lead to exactly the number of segments that all clusters allow',
      { loads: loads(hot, hot), caps: { maxSegments: 3, maxEntryBucketsPerSegment: 8 } },
      {},
      'split 0 msgRateIn',
    ],
    [
      'no segment is split because of its traffic during the cooldown after a split',
      { loads: loads(hot), lastSplitAtMs: ago(59_999) },
      {},
      'none',
    ],
    [
      'a segment is split as soon as the split cooldown has passed',
      { loads: loads(hot), lastSplitAtMs: ago(60_000) },
      {},
      'split 0 msgRateIn',
    ],
    [
      'the cooldowns of merges and rebuckets do not delay a split',
      { loads: loads(hot), lastMergeAtMs: nowMs, lastRebucketAtMs: nowMs },
      {},
      'split 0 msgRateIn',
    ],
    [
      'without a cooldown, a segment with much traffic is split immediately',
      { loads: loads(hot), lastSplitAtMs: nowMs },
      { splitCooldownMs: 0 },
      'split 0 msgRateIn',
    ],
    [
      'a high load causes a split, however new it is',
      { loads: loads({ ...hot, changedAtMs: nowMs }) },
      {},
      'split 0 msgRateIn',
    ],
    ['a segment without a load is not split', {}, {}, 'none'],
  ])('the threshold policy follows rule B (traffic above a split threshold): %s', (_, over, settings, expected) => {
    expect(told(decide(over, settings))).toBe(expected);
  });

  it('a segment whose range has only one hash is not split, however high its load is', () => {
    const layout = createLayout({ boundaries: [1], nowMs });
    expect(told(decide({ layout, loads: loads({ msgRateIn: 90_000 }) }))).toBe('none');
    expect(told(decide({ layout, loads: loads({ msgRateIn: 90_000 }, hot) }))).toBe('split 1 msgRateIn');
  });
});

describe('rule C: neighbouring segments with little traffic (PIP-483, PIP-495)', () => {
  const HALF = 0x8000;
  const cold = loads({}, {});

  it.each<[string, Parameters<typeof view>[0], Partial<ThresholdSettings>, readonly number[]]>([
    ['the boundary between two segments with low load is marked as no longer needed', { loads: cold }, {}, [HALF]],
    [
      'no boundary is marked if the load of one of the two segments is unknown (B13 missing load report)',
      { loads: loads({}) },
      {},
      [],
    ],
    ['no boundary is marked if no load is known (B13 missing load report)', {}, {}, []],
    [
      'segments can be merged when their load was low for exactly the merge window',
      { loads: loads({}, { changedAtMs: ago(300_000) }) },
      {},
      [HALF],
    ],
    [
      'segments cannot be merged if their load changed within the merge window',
      { loads: loads({}, { changedAtMs: ago(299_999) }) },
      {},
      [],
    ],
    [
      'segments cannot be merged if their load seems to have changed in the future, because the clock was set back',
      { loads: loads({}, { changedAtMs: nowMs + 1 }) },
      { mergeWindowMs: 0 },
      [],
    ],
    [
      'without a merge window, segments with low load can be merged immediately',
      { loads: loads({}, { changedAtMs: nowMs }) },
      { mergeWindowMs: 0 },
      [HALF],
    ],
    ['no boundary is marked if the topic has exactly minSegments segments', { loads: cold }, { minSegments: 2 }, []],
    ['no boundary is marked if the topic has fewer than minSegments segments', { loads: cold }, { minSegments: 3 }, []],
    [
      'no boundary is newly marked during the cooldown after a merge',
      { loads: cold, lastMergeAtMs: ago(299_999) },
      {},
      [],
    ],
    [
      'a boundary is marked as soon as the cooldown after a merge has passed',
      { loads: cold, lastMergeAtMs: ago(300_000) },
      {},
      [HALF],
    ],
    [
      'the cooldowns after splits and bucket changes do not delay the mark of a boundary',
      { loads: cold, lastSplitAtMs: nowMs, lastRebucketAtMs: nowMs },
      {},
      [HALF],
    ],
    ['no boundary is marked if maxDagDepth is zero', { loads: cold }, { maxDagDepth: 0 }, []],
    ['no boundary is marked if a merge threshold is zero', { loads: cold }, { mergeMsgRateIn: 0 }, []],
    [
      'boundaries are marked even if the topic has more segments than all clusters allow',
      { loads: cold, caps: { maxSegments: 1, maxEntryBucketsPerSegment: 1 } },
      {},
      [HALF],
    ],
  ])(
    'the threshold policy follows rule C (neighbouring segments with little traffic): %s',
    (_, over, settings, expected) => {
      const decision = decide(over, settings);
      expect(told(decision)).toBe('none');
      expect(marksOf(decision)).toEqual(expected);
      expect(decision.coldMarks.buckets).toEqual([]);
    },
  );

  it.each([
    ['msgRateIn', 1_000],
    ['bytesRateIn', 5_000_000],
    ['msgRateOut', 5_000],
    ['bytesRateOut', 25_000_000],
  ] as const)(
    'two segments can be merged only if %s is below its merge threshold, not if it equals the threshold',
    (rate, threshold) => {
      expect(marksOf(decide({ loads: loads({}, { [rate]: threshold }) }))).toEqual([]);
      expect(marksOf(decide({ loads: loads({ [rate]: threshold - 1 }, {}) }))).toEqual([HALF]);
    },
  );

  it('the auto-scaling policy sets cold marks only at boundaries between siblings (C10 siblings, C11 valid marks, B13 missing load report)', () => {
    const layout = splitSegment(createLayout({ segments: 2, nowMs }), 0, { nowMs });
    expect(marksOf(decide({ layout, loads: coldLoads(layout) }))).toEqual([0x4000]);
  });

  it('the auto-scaling policy never sets a cold mark at an initial boundary of the topic (C10 siblings)', () => {
    const layout = createLayout({ segments: 3, nowMs });
    expect(layout.base).toEqual([0x5555, 0xaaaa]);
    expect(marksOf(decide({ layout, loads: coldLoads(layout) }))).toEqual([]);
  });

  it('auto-scaling sets a cold mark between all lightly loaded sibling pairs, not only the least loaded pair (C9 merge rule)', () => {
    expect(marksOf(decide({ segments: 8, loads: loads({}, {}, {}, {}, {}, {}, {}, {}) }))).toEqual([
      0x2000, 0x6000, 0xa000, 0xe000,
    ]);
  });

  it('the boundary between two segments gets no cold mark if only one of them has a low load', () => {
    expect(marksOf(decide({ segments: 4, loads: loads({}, {}, {}, busy) }))).toEqual([0x4000]);
  });

  describe('the option minSegments', () => {
    const rates = loads({ msgRateIn: 30 }, {}, { msgRateIn: 20 }, {}, { msgRateIn: 10 }, {}, {}, { msgRateOut: 20 });

    it.each<[number, readonly number[]]>([
      [4, [0x2000, 0x6000, 0xa000, 0xe000]],
      [5, [0x6000, 0xa000, 0xe000]],
      [6, [0x6000, 0xa000]],
      [7, [0xa000]],
      [8, []],
    ])(
      'with minSegments = %i, cold marks are set only while enough segments would remain, first between the segments with the lowest load',
      (min, expected) => {
        expect(marksOf(decide({ segments: 8, loads: rates }, { minSegments: min }))).toEqual(expected);
      },
    );

    it('if minSegments does not allow all merges, auto-scaling keeps its existing cold marks even if other siblings now have less load', () => {
      const over = { segments: 8, loads: rates, standingMarks: { segments: [0x2000], buckets: [] } };
      expect(marksOf(decide(over, { minSegments: 6 }))).toEqual([0x2000, 0xa000]);
      expect(marksOf(decide(over, { minSegments: 7 }))).toEqual([0x2000]);
      expect(marksOf(decide(over, { minSegments: 8 }))).toEqual([]);
    });
  });

  describe('earlier marks during the merge cooldown (C13 one evaluation)', () => {
    const standingMarks = { segments: [0x4000], buckets: [] };
    const over = { segments: 4, standingMarks, lastMergeAtMs: nowMs };

    it.each<[string, readonly Rates[], Partial<ThresholdSettings>, readonly number[]]>([
      ['a boundary stays marked while the load of both segments is low', [{}, {}, {}, {}], {}, [0x4000]],
      ['the mark of a boundary is withdrawn when the load of one of the segments rises', [{}, busy, {}, {}], {}, []],
      [
        'the mark of a boundary is withdrawn when the load of a segment has just changed',
        [{}, { changedAtMs: nowMs }, {}, {}],
        {},
        [],
      ],
      ['the mark of a boundary is withdrawn when the load of a segment is unknown', [{}], {}, []],
      [
        'the mark of a boundary is withdrawn when the topic has only minSegments segments',
        [{}, {}, {}, {}],
        { minSegments: 4 },
        [],
      ],
      [
        'the mark of a boundary is withdrawn if a segment has maxDagDepth merges in its history',
        [{}, {}, {}, {}],
        { maxDagDepth: 0 },
        [],
      ],
    ])(
      'during the merge cooldown, the threshold policy follows rule C (neighbouring segments with little traffic): %s',
      (_, rates, settings, expected) => {
        expect(marksOf(decide({ ...over, loads: loads(...rates) }, settings))).toEqual(expected);
      },
    );

    it('a cold mark is dropped when its boundary no longer lies between siblings (C11 valid marks)', () => {
      const layout = splitSegment(createLayout({ segments: 4, nowMs }), 0, { nowMs });
      expect(marksOf(decide({ ...over, layout, loads: coldLoads(layout) }))).toEqual([]);
    });
  });

  describe('buckets for all consumers', () => {
    const merged = [HALF];

    // Merging two segments with the same four buckets gives one segment with four buckets, so the topic loses four buckets.
    it.each<[string, Parameters<typeof view>[0], Partial<ThresholdSettings>, readonly number[]]>([
      [
        'a boundary is marked if the merged segment would have enough buckets for all consumers',
        { buckets: 4, consumers: 4 },
        {},
        merged,
      ],
      [
        'a boundary is not marked if a consumer would have no bucket after the merge',
        { buckets: 4, consumers: 5 },
        {},
        [],
      ],
      [
        'a boundary is not marked if there are already more consumers than buckets',
        { buckets: 4, consumers: 20, lastRebucketAtMs: nowMs },
        {},
        [],
      ],
      ['a boundary is marked if there are no consumers', { buckets: 4, consumers: 0 }, {}, merged],
    ])(
      'when the threshold policy applies rule C (neighbouring segments with little traffic), enough buckets for all consumers remain: %s',
      (_, over, settings, expected) => {
        const decision = decide({ ...over, loads: cold }, settings);
        expect([told(decision), marksOf(decision)]).toEqual(['none', expected]);
      },
    );

    it('auto-scaling proposes merges for the least loaded siblings first, and only as long as one bucket per consumer would remain', () => {
      const over = { segments: 8, buckets: 2, loads: loads({ msgRateIn: 9 }, {}, {}, {}, {}, {}, {}, {}) };
      expect(marksOf(decide({ ...over, consumers: 8 }))).toHaveLength(4);
      expect(marksOf(decide({ ...over, consumers: 9 }, { maxSegments: 8 }))).toEqual([0x6000, 0xa000, 0xe000]);
      expect(marksOf(decide({ ...over, consumers: 14 }, { maxSegments: 8 }))).toEqual([0x6000]);
    });

    it('if merging the least loaded siblings would leave fewer buckets than consumers, auto-scaling proposes to merge another pair', () => {
      const quarters = equalWidthSplits(4);
      let layout = createLayout({ segments: 4, buckets: 1, nowMs });
      layout = rebucketSegment(layout, 0, quarters, { nowMs });
      layout = rebucketSegment(layout, 1, quarters, { nowMs });
      const rates = coldLoads(layout).set(3, load({ msgRateIn: 5 }));
      expect(marksOf(decide({ layout, loads: rates, consumers: 8 }))).toEqual([0xc000]);
    });

    it('a boundary gets no cold mark if the merged segment would have too many buckets (C13 one evaluation, C20 caps)', () => {
      const layout = rebucketSegment(createLayout({ segments: 2, buckets: 3, nowMs }), 0, equalWidthSplits(4), {
        nowMs,
      });
      const rates = coldLoads(layout);
      expect(marksOf(decide({ layout, loads: rates }, { maxEntryBucketsPerSegment: 6 }))).toEqual(merged);
      expect(marksOf(decide({ layout, loads: rates }, { maxEntryBucketsPerSegment: 5 }))).toEqual([]);
      expect(marksOf(decide({ buckets: 4, loads: cold }, { maxEntryBucketsPerSegment: 2 }))).toEqual(merged);
    });
  });

  describe('the option maxDagDepth', () => {
    const once = (() => {
      let layout = splitSegment(createLayout({ segments: 1, nowMs }), 0, { nowMs });
      layout = mergeSegments(layout, 1, 2, { nowMs });
      layout = splitSegment(layout, 3, { nowMs });
      return rebucketSegment(layout, 4, [1], { nowMs });
    })();
    const twice = splitSegment(mergeSegments(once, 6, 5, { nowMs }), 7, { nowMs });
    const leftOnly = (() => {
      let layout = splitSegment(createLayout({ segments: 2, nowMs }), 0, { nowMs });
      layout = mergeSegments(layout, 2, 3, { nowMs });
      return layout;
    })();
    const pruned = [0, 1, 2].reduce((layout, id) => pruneSegment(layout, id), once);

    it.each<[string, Layout, number, readonly number[]]>([
      ['segments with one merge in their history are not merged if maxDagDepth is 1', once, 1, []],
      ['segments with one merge in their history can be merged if maxDagDepth is 2', once, 2, [HALF]],
      ['segments with two merges in their history are not merged if maxDagDepth is 2', twice, 2, []],
      ['segments with two merges in their history can be merged if maxDagDepth is 3', twice, 3, [HALF]],
      ['two segments are not merged if only one of them has maxDagDepth merges in its history', leftOnly, 1, []],
      ['merges of segments that were removed from the layout do not count for maxDagDepth', pruned, 1, [HALF]],
    ])(
      'when the threshold policy applies rule C (neighbouring segments with little traffic), it respects maxDagDepth: %s',
      (_, layout, maxDagDepth, expected) => {
        const { active } = layout;
        expect(active.map(({ range }) => range.start)).toEqual([0, HALF]);
        expect(marksOf(decide({ layout, loads: coldLoads(layout) }, { maxDagDepth }))).toEqual(expected);
      },
    );
  });
});

describe('the order of the rules', () => {
  const cold4 = loads({}, {}, {}, {});

  it('auto-scaling gives a split for additional consumers priority over a split for high traffic', () => {
    const rates = loads({ bytesRateIn: 90_000_000 }, busy);
    expect(told(decide({ consumers: 3, loads: rates }))).toBe('split 1 consumer-count');
    expect(told(decide({ consumers: 2, loads: rates }))).toBe('split 0 bytesRateIn');
  });

  it('an auto-scaling run that adds buckets for consumers does not also split a segment for high traffic', () => {
    const rates = loads({ bytesRateIn: 90_000_000 }, {});
    expect(told(decide({ consumers: 3, loads: rates }))).toBe('rebucket 0,1 to 2 below-split-rate-floor');
  });

  it('auto-scaling splits a segment with high traffic if it makes no change because of the number of consumers', () => {
    const over = { consumers: 3, loads: loads({ bytesRateIn: 90_000_000 }, {}) };
    expect(told(decide({ ...over, buckets: 2 }))).toBe('split 0 bytesRateIn');
    expect(told(decide({ ...over, lastRebucketAtMs: nowMs }))).toBe('split 0 bytesRateIn');
  });

  it('an auto-scaling run that splits a segment keeps existing cold marks but sets no new ones', () => {
    const rates = loads({}, {}, {}, {}, hot, hot, hot, hot);
    const standingMarks = { segments: [0x2000], buckets: [] };
    const first = decide({ segments: 8, loads: rates });
    expect([told(first), marksOf(first)]).toEqual(['split 4 msgRateIn', []]);
    const second = decide({ segments: 8, loads: rates, standingMarks });
    expect([told(second), marksOf(second)]).toEqual(['split 4 msgRateIn', [0x2000]]);
    const third = decide({ segments: 8, loads: rates, standingMarks, lastSplitAtMs: nowMs });
    expect([told(third), marksOf(third)]).toEqual(['none', [0x2000, 0x6000]]);
  });

  it('when auto-scaling splits a segment to serve more consumers, it withdraws the cold mark between that segment and its sibling', () => {
    const over = { segments: 4, buckets: 4, loads: cold4, standingMarks: { segments: [0x4000, 0xc000], buckets: [] } };
    const decision = decide({ ...over, consumers: 5 }, { splitVsRebucketMinMsgRateIn: 0 });
    expect([told(decision), marksOf(decision)]).toEqual(['split 0 consumer-count', [0xc000]]);
  });
});

describe('when the policy is off', () => {
  const legacy = (id: number) => ({
    segmentId: id,
    hashRange: { start: 0, end: 0xffff },
    state: 'ACTIVE',
    parentIds: [],
    childIds: [],
    createdAtEpoch: 0,
    sealedAtEpoch: -1,
    createdAtMs: 0,
    sealedAtMs: -1,
    entryBucketSplits: [],
    legacyTopicName: `persistent://t/n/x-partition-${id}`,
  });

  it('with `enabled: false`, the auto-scaling policy changes no segments and buckets, and withdraws all cold marks', () => {
    const standingMarks = { segments: [0x8000], buckets: [] };
    const off = { enabled: false };
    expect(decide({ consumers: 9, loads: loads(hot, hot) }, off)).toEqual({ coldMarks: NO_MARKS });
    expect(decide({ loads: loads({}, {}), standingMarks }, off)).toEqual({ coldMarks: NO_MARKS });
  });

  it.each([1, 2])('a layout with %i active legacy segments is not changed', (count) => {
    const ids = Array.from({ length: count }, (_, id) => id);
    const segments = Object.fromEntries(ids.map((id) => [id, legacy(id)]));
    const layout = parseLayout({ epoch: 0, nextSegmentId: count, segments, properties: {} });
    expect(decide({ layout, consumers: 9, loads: loads(hot, hot) })).toEqual({ coldMarks: NO_MARKS });
  });
});

describe('a load that is high and low in turn, 30 s each, for an hour (B54 flapping)', () => {
  interface Seen {
    splits: number;
    merges: number;
    statements: number;
    layout: Layout;
  }

  /**
   * Simulates one cluster for an hour, running the policy every 5 s. By default, each cold mark leads to a merge, as if all peers
   * agreed. Returns the numbers of splits, merges and cold marks.
   */
  function hourOf(settings: Partial<ThresholdSettings>, takesMarks = true): Seen {
    const policy = thresholdPolicy(settings);
    const seen: Seen = { splits: 0, merges: 0, statements: 0, layout: createLayout({ segments: 1, nowMs: 0 }) };
    let standingMarks = NO_MARKS;
    let last: Pick<PolicyView, 'lastSplitAtMs' | 'lastMergeAtMs'> = {};
    for (let now = 0; now < HOUR; now += 5_000) {
      const phase = Math.floor(now / 30_000);
      const rates = { msgRateIn: phase % 2 === 0 ? 20_000 : 0, changedAtMs: phase * 30_000 };
      const { layout } = seen;
      const byId = new Map(layout.active.map(({ segmentId }) => [segmentId, load(rates)]));
      const { action, coldMarks } = policy.decide({
        ...view({ layout, loads: byId, nowMs: now, standingMarks }),
        ...last,
      });
      if (coldMarks.segments.some((boundary) => !standingMarks.segments.includes(boundary))) seen.statements++;
      standingMarks = coldMarks;
      if (action?.type === 'split') {
        seen.splits++;
        seen.layout = splitSegment(layout, action.segmentId, { nowMs: now });
        last = { ...last, lastSplitAtMs: now };
      } else if (takesMarks && coldMarks.segments.length > 0) {
        seen.merges++;
        seen.layout = mergedAt(layout, coldMarks.segments, now);
        last = { ...last, lastMergeAtMs: now };
        standingMarks = NO_MARKS;
      }
    }
    return seen;
  }

  function mergedAt(layout: Layout, boundaries: readonly number[], now: number): Layout {
    return boundaries.reduce((merged, boundary) => {
      const i = merged.active.findIndex(({ range }) => range.start === boundary);
      const ids = merged.active.slice(i - 1, i + 1).map(({ segmentId }) => segmentId);
      return mergeSegments(merged, ids[0] ?? -1, ids[1] ?? -1, { nowMs: now });
    }, layout);
  }

  it('with the default settings, an oscillating load causes no cold marks, and splits respect their cooldown', () => {
    const { splits, merges, layout } = hourOf({});
    expect(merges).toBe(0);
    expect(splits).toBeGreaterThan(0);
    expect(splits).toBeLessThanOrEqual(HOUR / 60_000);
    expect(layout.active.length).toBeLessThanOrEqual(64);
  });

  it.each([10_000, 60_000, 300_000])(
    'even if no merge window is set, there is a cooldown of %i ms between merges',
    (mergeCooldownMs) => {
      const { splits, merges } = hourOf({ mergeWindowMs: 0, mergeCooldownMs, maxDagDepth: 1_000 });
      expect(splits).toBeLessThanOrEqual(HOUR / 60_000);
      expect(merges).toBeGreaterThan(0);
      expect(merges).toBeLessThanOrEqual(HOUR / mergeCooldownMs);
    },
  );

  it('under oscillating load with all auto-scaling delays set to 0, the setting maxDagDepth limits how often a range is merged', () => {
    const merges = (maxDagDepth: number) =>
      hourOf({ mergeWindowMs: 0, mergeCooldownMs: 0, splitCooldownMs: 0, maxSegments: 2, maxDagDepth }).merges;
    expect(merges(3)).toBe(3);
    expect(merges(1_000)).toBe(60);
  });

  it('under oscillating load, auto-scaling proposes a merge at most once per low-load period if peers never agree to it', () => {
    // Each low-load period lasts 30 s. The policy sets a cold mark after 20 s of low load, and withdraws it when the load rises.
    const settings = { mergeWindowMs: 20_000, maxSegments: 2 };
    expect(hourOf(settings, false).statements).toBeLessThanOrEqual(HOUR / 60_000);
    expect(hourOf({ ...settings, mergeWindowMs: 30_001 }, false).statements).toBe(0);
  });
});

describe('every decision', () => {
  const rate = (threshold: number) =>
    fc.constantFrom(0, 1, threshold / 10 - 1, threshold / 10, threshold, threshold + 1, threshold * 3);
  const arbLoad: fc.Arbitrary<SegmentLoad> = fc.record({
    msgRateIn: rate(10_000),
    bytesRateIn: rate(50_000_000),
    msgRateOut: rate(50_000),
    bytesRateOut: rate(250_000_000),
    changedAtMs: fc.constantFrom(0, 299_999, 300_000, HOUR).map(ago),
  });
  const arbLast = fc.constantFrom(undefined, ...[0, 59_999, 60_000, 299_999, 300_000].map(ago));
  const arbCount = (max: number) => fc.integer({ min: 1, max });
  const arbSettings: fc.Arbitrary<Partial<ThresholdSettings>> = fc.record({
    minSegments: arbCount(3),
    maxSegments: fc.integer({ min: 3, max: 12 }),
    maxEntryBucketsPerSegment: arbCount(12),
    maxDagDepth: fc.constantFrom(0, 1, 2, 10),
    splitVsRebucketMinMsgRateIn: fc.constantFrom(0, 1_000),
  });

  interface World {
    readonly seen: PolicyView;
    readonly settings: Partial<ThresholdSettings>;
  }

  const arbWorld: fc.Arbitrary<World> = fc
    .record({
      layout: arbLayout(),
      each: fc.array(fc.option(arbLoad, { freq: 5 }), { minLength: 16, maxLength: 16 }),
      calm: fc.boolean(),
      consumers: fc.nat({ max: 20 }),
      caps: fc.record({ maxSegments: arbCount(12), maxEntryBucketsPerSegment: arbCount(12) }),
      last: fc.record({ lastSplitAtMs: arbLast, lastMergeAtMs: arbLast, lastRebucketAtMs: arbLast }),
      standing: fc.subarray(Array.from({ length: 15 }, (_, i) => (i + 1) * 0x1000)),
      settings: arbSettings,
    })
    .map(({ layout, each, calm, consumers, caps, last, standing, settings }) => {
      const reported = layout.active.flatMap(({ segmentId }, i) => {
        const one = calm ? load() : each[i % each.length];
        return one ? [[segmentId, one] as const] : [];
      });
      const standingMarks = { segments: standing, buckets: [] };
      return { seen: { layout, loads: new Map(reported), consumers, caps, nowMs, standingMarks, ...last }, settings };
    });

  const check = (rule: (world: World & { readonly decision: PolicyDecision }) => void) =>
    fc.assert(
      fc.property(arbWorld, (world) =>
        rule({ ...world, decision: thresholdPolicy(world.settings).decide(world.seen) }),
      ),
      { numRuns: cases(300) },
    );

  it('the auto-scaling policy respects both its own segment and bucket limits and the lowest limits of any cluster (C20 caps)', async () => {
    await check(({ seen: { layout, caps }, settings, decision: { action } }) => {
      const { maxSegments = 64, maxEntryBucketsPerSegment: most = 1024 } = settings;
      if (action?.type === 'split') {
        const { range } = splitSegment(layout, action.segmentId, { nowMs }).active[0] ?? {};
        expect(range).toBeDefined();
        expect(layout.active.length + 1).toBeLessThanOrEqual(Math.min(caps.maxSegments, maxSegments));
      }
      if (action?.type !== 'rebucket') return;
      expect([...action.segmentIds].sort((a, b) => a - b)).toEqual(action.segmentIds);
      expect(action.segmentIds.length).toBeGreaterThan(0);
      for (const { segmentId, entryBucketSplits } of layout.active) {
        if (!action.segmentIds.includes(segmentId)) continue;
        const joined = unionBoundaries(entryBucketSplits, equalWidthSplits(action.buckets)).length + 1;
        expect(joined).toBeGreaterThan(entryBucketSplits.length + 1);
        expect(joined).toBeLessThanOrEqual(Math.min(caps.maxEntryBucketsPerSegment, most));
      }
    });
  });

  it('auto-scaling returns its cold marks sorted, only between siblings, and never on both ends of one segment (C10 siblings, C11 valid marks)', async () => {
    await check(({ seen: { layout }, decision: { coldMarks } }) => {
      const siblings = siblingBoundaries(shapeOf(layout), layout.base);
      expect(siblings.filter((boundary) => coldMarks.segments.includes(boundary))).toEqual(coldMarks.segments);
      expect(coldMarks.buckets).toEqual([]);
      const starts = layout.active.map(({ range }) => range.start);
      const places = coldMarks.segments.map((boundary) => starts.indexOf(boundary));
      expect(places.every((place, i) => place - (places[i - 1] ?? -1) > 1)).toBe(true);
    });
  });

  it('performing all merges that auto-scaling proposes leaves at least minSegments segments and one bucket per consumer', async () => {
    await check(({ seen: { layout, consumers }, settings, decision: { coldMarks } }) => {
      const buckets = (of: Layout) => of.active.reduce((sum, segment) => sum + segment.entryBucketSplits.length + 1, 0);
      const merged = coldMarks.segments.reduce((after, boundary) => {
        const i = after.active.findIndex(({ range }) => range.start === boundary);
        const [left, right] = after.active.slice(i - 1, i + 1);
        return mergeSegments(after, left?.segmentId ?? -1, right?.segmentId ?? -1, { nowMs });
      }, layout);
      if (coldMarks.segments.length === 0) return;
      expect(merged.active.length).toBeGreaterThanOrEqual(settings.minSegments ?? 1);
      expect(buckets(merged)).toBeGreaterThanOrEqual(Math.min(consumers, buckets(layout)));
    });
  });

  it('auto-scaling sets no new cold marks during the cooldown after a merge, or in a run that splits a segment or changes buckets (C13 one evaluation)', async () => {
    await check(({ seen, settings, decision: { action, coldMarks } }) => {
      const inCooldown = thresholdPolicy(settings).decide({ ...seen, lastMergeAtMs: nowMs }).coldMarks;
      const standing = seen.standingMarks?.segments ?? [];
      expect(inCooldown.segments.every((boundary) => standing.includes(boundary))).toBe(true);
      if (action !== undefined) expect(coldMarks).toEqual(inCooldown);
    });
  });

  it('auto-scaling keeps its existing cold marks during the cooldown after a merge (C13 one evaluation)', async () => {
    await check(({ seen, settings, decision: { action, coldMarks } }) => {
      if (action !== undefined) return;
      const again = thresholdPolicy(settings).decide({ ...seen, standingMarks: coldMarks, lastMergeAtMs: nowMs });
      expect(again.coldMarks).toEqual(coldMarks);
    });
  });

  it('a segment without a reported load is never split, and its boundaries get no cold mark (B13 missing load report)', async () => {
    await check(({ seen, settings }) => {
      const unheard = thresholdPolicy(settings).decide({ ...seen, loads: new Map(), consumers: 0 });
      expect(unheard).toEqual({ coldMarks: NO_MARKS });
    });
  });

  it('the auto-scaling policy does not depend on the order of the segment loads, and does not mutate its input', async () => {
    await check(({ seen, settings, decision }) => {
      const before = structuredClone(seen);
      const shuffled = { ...seen, loads: new Map([...seen.loads].reverse()) };
      expect(thresholdPolicy(settings).decide(shuffled)).toEqual(decision);
      expect(seen).toEqual(before);
    });
  });
});

describe('settings of the threshold policy', () => {
  it('the default settings of the threshold policy match those of Pulsar brokers', () => {
    expect(DEFAULT_THRESHOLDS).toMatchObject({
      enabled: true,
      minSegments: 1,
      maxSegments: 64,
      maxEntryBucketsPerSegment: 1024,
      maxDagDepth: 10,
      splitVsRebucketMinMsgRateIn: 1_000,
    });
    expect(Object.isFrozen(DEFAULT_THRESHOLDS)).toBe(true);
  });

  it.each<[Record<string, unknown>, string]>([
    [{ enabled: 'yes' }, 'enabled is "yes"'],
    [{ minSegments: 0 }, 'minSegments is 0'],
    [{ minSegments: 1.5 }, 'minSegments is 1.5'],
    [{ minSegments: 65 }, 'maxSegments is 64: must be at least minSegments, which is 65'],
    [{ minSegments: 4, maxSegments: 3 }, 'maxSegments is 3: must be at least minSegments, which is 4'],
    [{ maxSegments: 65_537 }, 'maxSegments is 65537'],
    [{ maxEntryBucketsPerSegment: 0 }, 'maxEntryBucketsPerSegment is 0'],
    [{ maxDagDepth: -1 }, 'maxDagDepth is -1'],
    [{ maxDagDepth: 0.5 }, 'maxDagDepth is 0.5'],
    [{ splitCooldownMs: -1 }, 'splitCooldownMs is -1'],
    [{ rebucketCooldownMs: Number.NaN }, 'rebucketCooldownMs is'],
    [{ mergeCooldownMs: Number.POSITIVE_INFINITY }, 'mergeCooldownMs is'],
    [{ mergeWindowMs: '300' }, 'mergeWindowMs is "300"'],
    [{ mergeWindowMs: undefined }, 'mergeWindowMs is undefined'],
    [{ splitVsRebucketMinMsgRateIn: -1 }, 'splitVsRebucketMinMsgRateIn is -1'],
    [{ mergeMsgRateOut: -1 }, 'mergeMsgRateOut is -1'],
    [{ mergeBytesRateIn: Number.NaN }, 'mergeBytesRateIn is'],
    [{ splitBytesRateIn: 0, mergeBytesRateIn: 0 }, 'splitBytesRateIn is 0: must be above mergeBytesRateIn, which is 0'],
    [{ splitMsgRateIn: 1_000 }, 'splitMsgRateIn is 1000: must be above mergeMsgRateIn, which is 1000'],
    [{ mergeBytesRateIn: 50_000_000 }, 'splitBytesRateIn is 50000000: must be above mergeBytesRateIn'],
    [{ splitMsgRateOut: 1 }, 'splitMsgRateOut is 1: must be above mergeMsgRateOut'],
    [{ splitBytesRateOut: 1 }, 'splitBytesRateOut is 1: must be above mergeBytesRateOut'],
    [{ splitCooldownSeconds: 60 }, 'splitCooldownSeconds is set: the threshold policy has no such setting'],
  ])('the policy refuses the settings %o', (settings, message) => {
    const make = () => thresholdPolicy(settings as Partial<ThresholdSettings>);
    expect(make).toThrow(IsthmusError);
    expect(make).toThrow(
      expect.objectContaining({ code: 'invalidArgument', message: expect.stringContaining(message) }),
    );
  });

  it.each<[Partial<ThresholdSettings>]>([
    [{}],
    [{ minSegments: 64 }],
    [{ minSegments: 65_536, maxSegments: 65_536 }],
    [{ maxDagDepth: 0, splitCooldownMs: 0, rebucketCooldownMs: 0, mergeCooldownMs: 0, mergeWindowMs: 0 }],
    [{ splitVsRebucketMinMsgRateIn: 0 }],
    [{ mergeMsgRateIn: 0, mergeBytesRateIn: 0, mergeMsgRateOut: 0, mergeBytesRateOut: 0 }],
    [{ splitMsgRateIn: 1_000.5 }],
  ])('the policy accepts the settings %o', (settings) => {
    expect(() => thresholdPolicy(settings)).not.toThrow();
  });
});
