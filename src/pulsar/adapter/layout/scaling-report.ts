/** Reads the policy and the loads of automatic scaling from the statistics of a scalable topic. */

import { DEFAULT_THRESHOLDS, type ThresholdSettings } from '../../../replication/convergence/index.js';
import type { ScalingReport } from '../../../supervisor/ports/private/index.js';
import { limitOf, objectOf, type Values, valuesOf } from '../admin/index.js';

export interface ScalingStatistics extends Omit<ScalingReport, 'settings'> {
  /** The policy that the broker has resolved from its settings, the namespace and the topic. */
  readonly policy: Values;
}

export function scalingStatistics(value: unknown): ScalingStatistics {
  const { autoScale, layout, subscriptions } = objectOf(value);
  const loads = Object.entries(valuesOf(valuesOf(layout).segments)).flatMap(([id, segment]) => {
    const { load } = objectOf(segment);
    if (load === undefined || load === null) return [];
    const number = (name: string) => limitOf(objectOf(load)[name], name);
    const incoming = { msgRateIn: number('msgRateIn'), bytesRateIn: number('byteRateIn') };
    const outgoing = { msgRateOut: number('msgRateOut'), bytesRateOut: number('byteRateOut') };
    return [[Number(id), { ...incoming, ...outgoing, ageMs: number('ageSeconds') * 1_000 }] as const];
  });
  // The consumers of a queue share each segment, so their number asks for no segments or buckets.
  const counts = Object.values(valuesOf(subscriptions))
    .map(objectOf)
    .map(({ type, consumers }) => (type !== 'QUEUE' && Array.isArray(consumers) ? consumers.length : 0));
  return { policy: objectOf(objectOf(autoScale).policy), loads: new Map(loads), consumers: Math.max(0, ...counts) };
}

/** Throws if a member is missing, because a default could merge segments that the brokers' own value would keep. */
export function thresholdsOf(policy: Values): ThresholdSettings {
  const { enabled: _, maxEntryBucketsPerSegment: __, ...amounts } = DEFAULT_THRESHOLDS;
  const found = Object.keys(amounts).map((name) => {
    const member = name.includes('Rate') ? `${name}Threshold` : name.replace(/Ms$/, 'Seconds');
    return [name, limitOf(policy[member], member) * (name.endsWith('Ms') ? 1_000 : 1)] as const;
  });
  return { ...DEFAULT_THRESHOLDS, ...Object.fromEntries(found), enabled: policy.enabled === true };
}
