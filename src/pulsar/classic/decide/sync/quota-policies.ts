/** Decides whether the quotas of a standby block producers. A role that may only consume sees their limits, but not their policies. */
import type { AuditBacklog } from '../../../../supervisor/core/comparison/index.js';
import type { Fact } from '../../../../supervisor/core/subscriptions/index.js';

/** For the quota by size and the quota by age: `no` if it only evicts. */
export interface QuotaPolicies {
  readonly sizeBlocks: Fact;
  readonly ageBlocks: Fact;
}

export const UNKNOWN_POLICIES: QuotaPolicies = { sizeBlocks: 'unknown', ageBlocks: 'unknown' };

/** Brokers check their quotas once a minute by default. An evicting quota is no longer full after that. */
export const HOLD_PROOF_MS = 75_000;

/** Leaves only the quotas for which `blocks` is the answer. */
export function withQuotas(backlog: AuditBacklog, policies: QuotaPolicies, blocks: Fact): AuditBacklog {
  const { bytes, ageMs } = backlog.quota;
  const quota = { bytes: policies.sizeBlocks === blocks ? bytes : 0, ageMs: policies.ageBlocks === blocks ? ageMs : 0 };
  return { ...backlog, quota };
}

/**
 * The full quota that would explain a disconnected replicator, if its policy is unknown. If both are full, it is the quota by size,
 * because that would not stay full if it evicted.
 */
export function fullUnknownQuota(
  { bytes, ageMs, quota }: AuditBacklog,
  policies: QuotaPolicies,
): keyof QuotaPolicies | undefined {
  const isSizeFull = quota.bytes > 0 && bytes >= quota.bytes && policies.sizeBlocks !== 'no';
  const isAgeFull = quota.ageMs > 0 && ageMs >= quota.ageMs;
  if (isSizeFull) return policies.sizeBlocks === 'unknown' ? 'sizeBlocks' : undefined;
  return isAgeFull && policies.ageBlocks === 'unknown' ? 'ageBlocks' : undefined;
}
