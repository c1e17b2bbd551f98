/** Aggregates the check results of all cluster members, and the partition reports of a replication link. */

import { show } from '../../modules/errors.js';
import { CHECK_STATUS, type CheckClass, type CheckWarning, type MemberReport } from './member-check.js';
import type { PartitionReport } from './partition-report.js';
import type { ParentTopic } from './ports.js';
import { type SenderState, type StalledState, worstOf } from './states.js';

type FoldedCheck =
  | { readonly passed: true; readonly targetId: string; readonly warnings: readonly CheckWarning[] }
  | {
      readonly passed: false;
      readonly class: CheckClass;
      readonly status: number;
      readonly members: readonly string[];
    };

/**
 * Combines the results of a target topic check from all cluster members. To pass, every member must succeed with the current
 * credential and see the same target topic. A member without a report counts as unreachable. An empty member list fails.
 */
export function foldChecks(
  members: readonly string[],
  reports: readonly MemberReport[],
  credentialVersion: number,
): FoldedCheck {
  const byMember = new Map(reports.map((report) => [report.member, report]));
  const failed = new Map<CheckClass, string[]>();
  const fail = (name: CheckClass, member: string) => failed.set(name, [...(failed.get(name) ?? []), member]);
  const ids = new Map<string, string>();
  for (const member of members) {
    const report = byMember.get(member);
    if (report === undefined) fail('unreachable', member);
    else if (report.class !== undefined) fail(report.class, member);
    else if (report.credentialVersion !== credentialVersion) fail('stale', member);
    else ids.set(member, report.targetId ?? '');
  }
  const [targetId = '', ...others] = new Set(ids.values());
  if (others.length > 0) for (const member of ids.keys()) fail('target_disagreement', member);
  if (members.length === 0) failed.set('unreachable', []);
  const worst = (Object.keys(CHECK_STATUS) as CheckClass[]).find((name) => failed.has(name));
  if (worst !== undefined) {
    return { passed: false, class: worst, status: CHECK_STATUS[worst], members: failed.get(worst) ?? [] };
  }
  return { passed: true, targetId, warnings: [...new Set(reports.flatMap(({ warnings }) => warnings))] };
}

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const YEAR_MS = 365 * DAY_MS;

/** The minimum retention that a source topic needs for replication, and the threshold for a warning about short retention. */
const RETENTION_FLOOR_MS = 24 * HOUR_MS;
const RETENTION_WARNING_MS = 72 * HOUR_MS;

/** Returns a warning if the source topic's retention is shorter than recommended for replication. */
export function attachWarnings(retentionMs: number): readonly CheckWarning[] {
  return retentionMs > 0 && retentionMs < RETENTION_WARNING_MS ? ['short_retention'] : [];
}

/** Validates adding a replication link with the replication delay `delayMs` to a topic. Returns an error text, or undefined. */
export function attachRefusal(parent: ParentTopic, delayMs: number): string | undefined {
  const { name, retentionMs, children, remoteChildren, isChild } = parent;
  if (isChild) return `topic ${show(name)} is a child itself`;
  if (children >= 108) return 'a parent has at most 108 children';
  if (remoteChildren >= 16) return 'a parent has at most 16 remote children';
  if (retentionMs !== 0 && retentionMs < RETENTION_FLOOR_MS)
    return 'the retention of the parent must be at least 24 hours';
  if (delayMs > YEAR_MS) return 'a delay is at most a year';
  if (retentionMs !== 0 && delayMs > retentionMs - HOUR_MS)
    return 'the delay must be at least an hour shorter than the retention';
  return undefined;
}

const UNVERIFIED_MS = 600_000;

/** The state and the lag of a replication link, over all its partitions. */
export interface LinkSummary {
  readonly state: SenderState;
  readonly status?: number | undefined;
  readonly blockedAt?:
    | { readonly partition: number; readonly offset: number; readonly state: StalledState }
    | undefined;
  /** The age of the oldest known unsent record, in milliseconds; absent if there is none. */
  readonly lagMs?: number | undefined;
  /** Milliseconds until retention deletes the oldest unsent record of the source topic; absent if retention is unlimited. */
  readonly retentionHeadroomMs?: number | undefined;
  /** When the target topic last passed its check: the oldest timestamp among the partitions. Absent if any partition has none. */
  readonly targetVerifiedMs?: number | undefined;
  /** True if replication is running although some partition has not verified the target topic for 10 minutes. */
  readonly isUnverified: boolean;
  readonly lastSuccessMs?: number | undefined;
}

/**
 * Combines the reports of all partitions of a replication link. Pass undefined for a partition whose owner did not report. If
 * there are no partitions, the state is `unknown`.
 */
export function foldLink(
  partitions: readonly (PartitionReport | undefined)[],
  { retentionMs, nowMs }: { readonly retentionMs: number; readonly nowMs: number },
): LinkSummary {
  const reports = partitions.filter((report) => report !== undefined);
  const unreported = { state: 'unknown' } as const;
  const conditions = partitions.length === 0 ? [unreported] : partitions.map((report) => report ?? unreported);
  const { state, status } = worstOf(conditions);
  const blocks = reports.flatMap(({ blockedAt, partition }) => (blockedAt ? [{ partition, ...blockedAt }] : []));
  const [blockedAt] = blocks.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
  const times = (name: 'oldestUnsentMs' | 'targetVerifiedMs' | 'lastSuccessMs') =>
    reports.flatMap((report) => report[name] ?? []);
  const [unsent, verified, successes] = [times('oldestUnsentMs'), times('targetVerifiedMs'), times('lastSuccessMs')];
  const lagMs = unsent.length === 0 ? undefined : nowMs - Math.min(...unsent);
  const targetVerifiedMs = verified.length < conditions.length ? undefined : Math.min(...verified);
  const lastSuccessMs = successes.length === 0 ? undefined : Math.max(...successes);
  const isOld = reports.some(
    (report) => nowMs - Math.max(report.targetVerifiedMs ?? 0, report.startedMs) > UNVERIFIED_MS,
  );
  const retentionHeadroomMs = retentionMs === 0 ? undefined : retentionMs - (lagMs ?? 0);
  const isUnverified = state === 'running' && isOld;
  return { state, isUnverified, status, blockedAt, lagMs, retentionHeadroomMs, targetVerifiedMs, lastSuccessMs };
}
