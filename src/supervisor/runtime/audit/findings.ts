/** What the audit of one direction has found. Commands change that record while an auditor runs. */

import { entryKey } from '../../../modules/entry/index.js';
import {
  type AuditProgress,
  describeDifferences,
  type FoundDifferences,
  formatAuditProgress,
  isOver,
  messagesIn,
  parseAuditProgress,
  type Unverified,
} from '../../core/comparison/index.js';
import { type DirectionAudit, isAboutCopies } from '../../core/health/index.js';
import type { AuditStore, Clock } from '../../ports/index.js';

export type Findings = Pick<AuditProgress, 'differences' | 'gaps' | 'confirmedAfter' | 'unverified' | 'soundSinceMs'>;

/** How long an auditor may need from loading its progress to saving it, in milliseconds. */
const SAVING_MS = 3_000;
/** A difference is reported for this time after the latest one, unless an operator repairs the topic. A gap has no such limit. */
const KEEP_DIFFERENCES_MS = 24 * 3_600_000;
const NONE = { missing: 0, changed: 0, extra: 0, outOfOrder: 0, unexamined: 0 };

export async function loadProgress(store: AuditStore): Promise<AuditProgress | undefined> {
  const value = await store.load();
  return value === undefined ? undefined : parseAuditProgress(value);
}

export function recentDifferences(found: FoundDifferences | undefined, nowMs: number): FoundDifferences | undefined {
  return found && nowMs - found.atMs < KEEP_DIFFERENCES_MS ? found : undefined;
}

/** An audit without traces keeps no messages, so it only lacks a retention. Any other report of own messages needs an operator. */
export function openUnverified({ unverified, traces }: AuditProgress, nowMs: number): Unverified | undefined {
  if (unverified === undefined) return undefined;
  const endsByItself = traces === undefined || isAboutCopies(unverified.cause);
  return endsByItself && isOver(unverified, nowMs) ? undefined : unverified;
}

/** The findings that are still reported, in words. */
export function openFindings(
  progress: AuditProgress,
  nowMs: number,
): Pick<DirectionAudit, 'difference' | 'unverified'> {
  const { differences, gaps } = progress;
  const difference = describeFindings({ differences: recentDifferences(differences, nowMs), gaps });
  const unverified = openUnverified(progress, nowMs);
  return { ...(difference !== undefined && { difference }), ...(unverified && { unverified: unverified.cause }) };
}

/** Undefined if no difference was found. */
export function describeFindings({ differences, gaps = [] }: Findings): string | undefined {
  const [gap] = gaps;
  const example = gap ? `entry ${entryKey(gap.first)} in partition ${gap.partition}` : differences?.example;
  const counts = { ...NONE, ...differences, missing: (differences?.missing ?? 0) + messagesIn(gaps) };
  return example && `${describeDifferences(counts).join(', ')}; the first is ${example}`;
}

/** Applies `change` until it changes nothing any more. Returns true if it has changed anything. */
export async function changeFindings(
  store: AuditStore,
  clock: Clock,
  change: (found: Findings) => Findings,
): Promise<boolean> {
  for (let hasChanged = false; ; hasChanged = true) {
    const progress = await loadProgress(store);
    if (progress === undefined) return hasChanged;
    const changed = formatAuditProgress({ ...progress, ...change(progress) });
    if (JSON.stringify(changed) === JSON.stringify(formatAuditProgress(progress))) return hasChanged;
    await store.save(changed);
    // Look again, because an auditor that is saving its progress right now writes the findings back.
    await clock.sleep(SAVING_MS, new AbortController().signal);
  }
}
