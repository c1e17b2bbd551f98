/**
 * The built-in auto-scaling policy. It applies the rules of PIP-483 and PIP-486 in the same order as Pulsar brokers. A broker
 * merges only the least loaded pair of segments, but this policy sets a cold mark on every pair with low load. A merge needs the
 * marks of all clusters, so clusters that each marked only one pair might never agree.
 */

import { shapeOf } from '../../modules/join-lattice/index.js';
import { isLegacy, type Layout, type Segment } from '../../modules/layout/index.js';
import { NO_MARKS, siblingBoundaries } from '../../modules/merge-rule/index.js';
import { equalWidthSplits, unionBoundaries } from '../../modules/ring/index.js';
import type { LocalPolicy, PolicyDecision, PolicyView, SegmentLoad } from './policy.js';
import { RATES, resolveThresholds, type ThresholdSettings } from './threshold-settings.js';

type Action = NonNullable<PolicyDecision['action']>;

interface Evaluation {
  readonly settings: ThresholdSettings;
  readonly view: PolicyView;
  readonly active: readonly Segment[];
  /** The effective segment limit: the minimum of the policy's setting and the limits of all clusters. */
  readonly maxSegments: number;
  readonly maxBuckets: number;
}

/**
 * A policy that compares loads with thresholds (PIP-483, PIP-486). Missing settings are taken from `DEFAULT_THRESHOLDS`. The
 * policy never lowers a bucket count, and does nothing on layouts with legacy segments. Throws `invalidArgument`.
 *
 * @example
 * ```ts
 * const topic: SupervisedTopic = { layoutHost: () => eastTopic.layoutHost(), autoScale: { policy: thresholdPolicy(), loads } };
 * ```
 */
export function thresholdPolicy(settings: Partial<ThresholdSettings> = {}): LocalPolicy {
  const resolved = resolveThresholds(settings);
  return { decide: (view) => decide(resolved, view) };
}

function decide(settings: ThresholdSettings, view: PolicyView): PolicyDecision {
  const { active } = view.layout;
  if (!settings.enabled || active.some(isLegacy)) return { coldMarks: NO_MARKS };
  const evaluation: Evaluation = {
    settings,
    view,
    active,
    maxSegments: Math.min(settings.maxSegments, view.caps.maxSegments),
    maxBuckets: Math.min(settings.maxEntryBucketsPerSegment, view.caps.maxEntryBucketsPerSegment),
  };
  const action = scaleForConsumers(evaluation) ?? splitForTraffic(evaluation);
  const segments = coldBoundaries(evaluation, action);
  return {
    ...(action === undefined ? {} : { action }),
    coldMarks: segments.length === 0 ? NO_MARKS : { segments, buckets: [] },
  };
}

// Rule A: if there are more consumers than segments, splits a segment or adds buckets.

function scaleForConsumers(evaluation: Evaluation): Action | undefined {
  const { settings, view, active } = evaluation;
  if (view.consumers <= active.length) return undefined;
  const busiest = greatest(splittable(evaluation), (segment) => msgRateIn(view, segment));
  if (busiest === undefined) return rebucketForConsumers(evaluation, 'at-max-segments');
  if (msgRateIn(view, busiest) < settings.splitVsRebucketMinMsgRateIn) {
    return rebucketForConsumers(evaluation, 'below-split-rate-floor');
  }
  return isCooling(view, view.lastSplitAtMs, settings.splitCooldownMs) ? undefined : split(busiest, 'consumer-count');
}

/**
 * Returns an action that adds buckets so that every consumer can have one. The action covers all segments with too few buckets,
 * because only one bucket change is allowed per cooldown period.
 */
function rebucketForConsumers(evaluation: Evaluation, reason: string): Action | undefined {
  const { settings, view, active, maxBuckets } = evaluation;
  const { consumers } = view;
  if (consumers <= totalBuckets(active)) return undefined;
  if (isCooling(view, view.lastRebucketAtMs, settings.rebucketCooldownMs)) return undefined;
  const buckets = bucketTarget(consumers / active.length, maxBuckets);
  const segmentIds = active
    .filter((segment) => bucketsOf(segment) < buckets && takesBuckets(segment, buckets, maxBuckets))
    .sort(byId)
    .map(({ segmentId }) => segmentId);
  return segmentIds.length === 0 ? undefined : { type: 'rebucket', segmentIds, buckets, reason };
}

/** True if adding the new bucket boundaries to the existing ones leaves the segment with at most `maxBuckets` buckets. */
function takesBuckets({ entryBucketSplits }: Segment, buckets: number, maxBuckets: number): boolean {
  return unionBoundaries(entryBucketSplits, equalWidthSplits(buckets)).length < maxBuckets;
}

/** Returns a segment's bucket count: the consumers per segment rounded up to a power of two, capped at `maxBuckets`. */
function bucketTarget(consumersPerSegment: number, maxBuckets: number): number {
  let buckets = 1;
  while (buckets < consumersPerSegment && buckets < maxBuckets) buckets *= 2;
  return Math.min(buckets, maxBuckets);
}

// Rule B: splits a segment whose traffic is over a threshold.

function splitForTraffic(evaluation: Evaluation): Action | undefined {
  const { settings, view } = evaluation;
  if (isCooling(view, view.lastSplitAtMs, settings.splitCooldownMs)) return undefined;
  const hottest = greatest(splittable(evaluation), (segment) => heatOf(settings, view, segment).ratio);
  if (hottest === undefined) return undefined;
  const { ratio, rate } = heatOf(settings, view, hottest);
  return ratio > 1 ? split(hottest, rate) : undefined;
}

/** Finds the traffic rate of a segment that is highest relative to its split threshold. Returns the rate's name and the ratio. */
function heatOf(settings: ThresholdSettings, { loads }: PolicyView, { segmentId }: Segment) {
  const load = loads.get(segmentId);
  const ratios = RATES.map(({ rate, split }) => ({ rate, ratio: (load?.[rate] ?? 0) / settings[split] }));
  return ratios.reduce((hottest, next) => (next.ratio > hottest.ratio ? next : hottest));
}

/** The segments that cover more than one hash and so can be split. Empty if the topic has reached its segment limit. */
function splittable({ active, maxSegments }: Evaluation): readonly Segment[] {
  return active.length >= maxSegments ? [] : active.filter(({ range }) => range.start < range.end);
}

function split({ segmentId }: Segment, reason: string): Action {
  return { type: 'split', segmentId, reason };
}

// Rule C: marks the boundary between two segments with little traffic as no longer needed.

/** Two adjacent segments that result from the same split. */
interface Pair {
  readonly boundary: number;
  readonly left: Segment;
  readonly right: Segment;
  /** The combined load of both segments: the sum of their message and byte rates, in and out. */
  readonly combinedRate: number;
  readonly mergedBuckets: number;
  readonly isStanding: boolean;
}

/**
 * Proposes merges: returns the boundaries between lightly loaded siblings that get a cold mark, in ascending order. The merges
 * must leave `minSegments` segments and one bucket per consumer. If that limits the choice, already marked boundaries come first,
 * then those with the lowest load. No new marks are set during the merge cooldown, or along with a split or bucket change.
 */
function coldBoundaries(evaluation: Evaluation, action: Action | undefined): number[] {
  const { settings, view, active } = evaluation;
  let spareSegments = active.length - settings.minSegments;
  if (spareSegments <= 0) return [];
  // Each consumer needs a bucket, so merges may remove only the surplus buckets. A negative surplus prevents all merges.
  let spareBuckets = totalBuckets(active) - view.consumers;
  const marked: number[] = [];
  for (const pair of markablePairs(evaluation, action)) {
    const lostBuckets = bucketsOf(pair.left) + bucketsOf(pair.right) - pair.mergedBuckets;
    if (spareSegments === 0 || lostBuckets > spareBuckets) continue;
    spareSegments -= 1;
    spareBuckets -= lostBuckets;
    marked.push(pair.boundary);
  }
  return marked.sort((a, b) => a - b);
}

function markablePairs(evaluation: Evaluation, action: Action | undefined): readonly Pair[] {
  const { settings, view } = evaluation;
  const isOpen = action === undefined && !isCooling(view, view.lastMergeAtMs, settings.mergeCooldownMs);
  const stated = siblingPairs(view).filter((pair) => isOpen || pair.isStanding);
  const cold = stated.filter(({ left, right }) => isCold(evaluation, left) && isCold(evaluation, right));
  if (cold.length === 0) return cold;
  const depthOf = mergeDepths(view.layout);
  return cold
    .filter(({ left, right }) => Math.max(depthOf(left), depthOf(right)) < settings.maxDagDepth)
    .filter((pair) => raisesNothing(pair, evaluation.maxBuckets))
    .filter(({ left, right }) => !isSplit(action, left) && !isSplit(action, right))
    .sort(byStandingThenRate);
}

/** The pairs of adjacent segments that result from the same split. No segment is in two pairs. */
function siblingPairs({ layout, loads, standingMarks = NO_MARKS }: PolicyView): readonly Pair[] {
  const standing = new Set(standingMarks.segments);
  const siblings = new Set(siblingBoundaries(shapeOf(layout), layout.base));
  return layout.active.flatMap((right, i) => {
    const left = layout.active[i - 1];
    const boundary = right.range.start;
    if (left === undefined || !siblings.has(boundary)) return [];
    return {
      boundary,
      left,
      right,
      combinedRate: summedRate(loads.get(left.segmentId)) + summedRate(loads.get(right.segmentId)),
      mergedBuckets: unionBoundaries(left.entryBucketSplits, right.entryBucketSplits).length + 1,
      isStanding: standing.has(boundary),
    };
  });
}

/** True if all rates of a segment were low for the whole merge window. False if its load is not known. */
function isCold({ settings, view }: Evaluation, { segmentId }: Segment): boolean {
  const load = view.loads.get(segmentId);
  if (load === undefined || !(view.nowMs - load.changedAtMs >= settings.mergeWindowMs)) return false;
  return RATES.every(({ rate, merge }) => load[rate] < settings[merge]);
}

function raisesNothing({ left, right, mergedBuckets }: Pair, maxBuckets: number): boolean {
  return mergedBuckets <= Math.max(maxBuckets, bucketsOf(left), bucketsOf(right));
}

function isSplit(action: Action | undefined, { segmentId }: Segment): boolean {
  return action?.type === 'split' && action.segmentId === segmentId;
}

function byStandingThenRate(a: Pair, b: Pair): number {
  if (a.isStanding !== b.isStanding) return a.isStanding ? -1 : 1;
  return a.combinedRate - b.combinedRate || a.boundary - b.boundary;
}

function summedRate(load: SegmentLoad | undefined): number {
  return load === undefined ? 0 : RATES.reduce((sum, { rate }) => sum + load[rate], 0);
}

/**
 * Returns a function that computes a segment's merge depth: the highest number of merges on any path from an ancestor to the
 * segment.
 */
function mergeDepths({ segments }: Layout): (segment: Segment) => number {
  const depths = new Map<number, number>();
  // Ascending id order visits each parent segment before its children.
  for (const { segmentId, parentIds } of [...segments.values()].sort(byId)) {
    const above = parentIds.reduce((deepest, id) => Math.max(deepest, depths.get(id) ?? 0), 0);
    depths.set(segmentId, above + (parentIds.length > 1 ? 1 : 0));
  }
  return ({ segmentId }) => depths.get(segmentId) ?? 0;
}

function isCooling({ nowMs }: PolicyView, lastAtMs: number | undefined, cooldownMs: number): boolean {
  return lastAtMs !== undefined && nowMs - lastAtMs < cooldownMs;
}

/** The segment with the highest score. If several have the same score, the one with the lowest id. */
function greatest(segments: readonly Segment[], scoreOf: (segment: Segment) => number): Segment | undefined {
  let best: Segment | undefined;
  let most = -1;
  for (const segment of [...segments].sort(byId)) {
    const score = scoreOf(segment);
    if (score <= most || Number.isNaN(score)) continue;
    best = segment;
    most = score;
  }
  return best;
}

function byId(a: Segment, b: Segment): number {
  return a.segmentId - b.segmentId;
}

function msgRateIn({ loads }: PolicyView, { segmentId }: Segment): number {
  return loads.get(segmentId)?.msgRateIn ?? 0;
}

function bucketsOf({ entryBucketSplits }: Segment): number {
  return entryBucketSplits.length + 1;
}

function totalBuckets(segments: readonly Segment[]): number {
  return segments.reduce((sum, segment) => sum + bucketsOf(segment), 0);
}
