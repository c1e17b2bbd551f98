/** Chooses the merges for a cluster whose brokers split segments and add buckets by themselves. */
import type { ColdMarks } from '../../modules/merge-rule/index.js';
import type { PolicyView } from './policy.js';
import { thresholdPolicy } from './threshold-policy.js';
import { RATES, type ThresholdSettings } from './threshold-settings.js';

/** Returns the marks of `thresholdPolicy`, without those whose merge the brokers would undo at the present load. */
export function lastingMerges(settings: ThresholdSettings, view: PolicyView): ColdMarks {
  const { layout, loads, consumers } = view;
  const { coldMarks } = thresholdPolicy(settings).decide(view);
  const mergedRate = (boundary: number, rate: (typeof RATES)[number]['rate']) =>
    layout.active
      .filter(({ range }) => range.start === boundary || range.end + 1 === boundary)
      .reduce((sum, { segmentId }) => sum + (loads.get(segmentId)?.[rate] ?? 0), 0);
  const segments = coldMarks.segments.filter((boundary) =>
    RATES.every(({ rate, split }) => mergedRate(boundary, rate) < settings[split]),
  );
  // With more consumers than segments, brokers split the busiest segment if it has enough traffic.
  const splitsForConsumers = [
    ...layout.active.map(({ segmentId }) => loads.get(segmentId)?.msgRateIn ?? 0),
    ...segments.map((boundary) => mergedRate(boundary, 'msgRateIn')),
  ].some((rate) => rate >= settings.splitVsRebucketMinMsgRateIn);
  const most = splitsForConsumers ? Math.max(0, layout.active.length - consumers) : segments.length;
  return { ...coldMarks, segments: segments.slice(0, most) };
}
