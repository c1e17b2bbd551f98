/** Decides how close a backlog of a scalable topic is to a quota. It is pure. */
import { type BacklogQuota, EVICTION, type NamespaceLimits } from '../admin/index.js';

/** The backlog of one segment. */
export interface SegmentBacklog {
  readonly bytes: unknown;
  readonly ageSeconds: unknown;
}

/** The limits show one action for both kinds of quota, so with both kinds, the other one may block. */
export function onlyEvicts({ policy, bytes, seconds }: BacklogQuota): boolean {
  return policy === EVICTION && (bytes === 0 || seconds === 0);
}

export function mayBlock(quota: NamespaceLimits['backlogQuota']): quota is BacklogQuota {
  return quota !== undefined && quota !== 'unknown' && !onlyEvicts(quota);
}

/** Each segment has the whole quota. */
export function shareOf(backlogs: readonly SegmentBacklog[], { bytes, seconds }: BacklogQuota): number {
  const share = (value: unknown, limit: number) => (limit > 0 && Number(value) > 0 ? Number(value) / limit : 0);
  return Math.max(0, ...backlogs.flatMap((one) => [share(one.bytes, bytes), share(one.ageSeconds, seconds)]));
}
