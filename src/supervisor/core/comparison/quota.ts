/** Decides when a subscription that only observes has to give way, so that a backlog quota never blocks a producer for its sake. */

/** A backlog, or a limit of it. As a limit, 0 means none. */
export interface BacklogSize {
  readonly bytes: number;
  readonly ageMs: number;
}

/** A subscription of the audit on one partition. */
export interface AuditBacklog extends BacklogSize {
  /** The name of the partition, or of a topic without partitions. */
  readonly partition: string;
  readonly subscription: string;
  readonly entries: number;
  readonly quota: BacklogSize;
}

/** The pause between two looks at a topic, in milliseconds. Brokers check their quotas once a minute by default. */
export const QUOTA_LOOK_MS = { withBacklog: 5_000, withQuota: 15_000, otherwise: 60_000 };
/** The fraction of a quota at which the audit compares at once. */
const HURRY_AT = 0.25;
/** From this fraction on, a backlog counts as near its quota, and isthmus gives up a backlog of its own. */
export const GIVE_WAY_AT = 0.8;

export function hasQuota({ bytes, ageMs }: BacklogSize): boolean {
  return bytes > 0 || ageMs > 0;
}

/** Judges the backlog that is expected at the next look. `earlier` is its size at the previous one. */
export function quotaStep(
  { entries, bytes, ageMs, quota }: AuditBacklog,
  earlier?: { readonly bytes: number; readonly agoMs: number },
): 'keep' | 'hurry' | 'giveWay' {
  if (entries === 0) return 'keep';
  const aheadMs = QUOTA_LOOK_MS.withBacklog;
  const growth = earlier ? (Math.max(0, bytes - earlier.bytes) * aheadMs) / Math.max(aheadMs, earlier.agoMs) : 0;
  const share = (used: number, limit: number) => (limit > 0 ? used / limit : 0);
  const used = Math.max(share(bytes + growth, quota.bytes), share(ageMs + aheadMs, quota.ageMs));
  return used >= GIVE_WAY_AT ? 'giveWay' : used >= HURRY_AT ? 'hurry' : 'keep';
}

export function nextQuotaLookMs(backlogs: readonly AuditBacklog[]): number {
  const limited = backlogs.filter(({ quota }) => hasQuota(quota));
  if (limited.some(({ entries }) => entries > 0)) return QUOTA_LOOK_MS.withBacklog;
  // Without a subscription, the quota is not known yet.
  return limited.length > 0 || backlogs.length === 0 ? QUOTA_LOOK_MS.withQuota : QUOTA_LOOK_MS.otherwise;
}
