/** Finds the time from which the result of a verification holds, and asks the audit about the messages before that time. */

import { hasReached } from '../../../modules/entry/index.js';
import {
  type AuditedPeriod,
  auditedPeriod,
  belongTo,
  keptSinceMs,
  type LedgerStart,
  type Places,
  prunedBeforeMs,
} from '../../core/comparison/index.js';
import { lastStepBackMs, recordOf } from '../../core/replication/index.js';
import type { AuditPorts } from '../../ports/index.js';
import { type Compare, type ComparedPorts, type CompareOptions, timeOfDay } from './compare.js';
import { loadProgress } from './findings.js';
import { type ReaderOptions, TopicReader } from './reader.js';

/** Returns undefined if no audit has compared the topics that the clusters have now. */
export type LoadAudited = () => Promise<AuditedPeriod | undefined>;

/** A running audit has compared within this time, even if its source only receives copies. */
const RUNNING_MS = 120_000;
const POLL_MS = 2_000;

/**
 * The source still had all messages from this time on when they were read; 0 if it has deleted none. Ask after the last slice.
 * The entries up to `unread` were left out, because they are older than the period.
 */
export async function sourceKeptSinceMs(
  { source: { layout }, readers: { source } }: Compare,
  ports: ComparedPorts,
  read: { readonly ledgers: readonly LedgerStart[]; readonly unread: Places | undefined },
  { clock, sinceMs }: CompareOptions,
): Promise<number> {
  const deleted = await Promise.all(
    Array.from(layout.segments.values(), async (segment) => {
      // Without a period, the time decides no verdict, so the retention is evidence enough.
      if (sinceMs === undefined && (await source.deletedUpTo(segment)) === undefined) return [];
      const { upTo: deletedUpTo, beforeMs: deletedBeforeMs } = await source.deletedPart(segment);
      if (hasReached(read.unread?.get(segment.segmentId), deletedUpTo)) return [];
      return { segment, deletedUpTo, deletedBeforeMs };
    }),
  );
  // A source deletes an entry only after a stored cursor has passed it, so the cursors are loaded last.
  const cursors = ports.brokerCopies ? undefined : await ports.cursors.load();
  const times = deleted.flat().map((one) => {
    const ledgers = read.ledgers.filter(({ segmentId }) => segmentId === one.segment.segmentId);
    const replicator = cursors && { cursor: recordOf(one.segment, cursors) };
    return keptSinceMs({ ...one, ledgers, replicator }, timeOfDay(clock));
  });
  return Math.max(prunedBeforeMs(layout), ...times);
}

/**
 * Returns the time since which the audit has compared the messages before `beforeMs`, or `beforeMs` if it has not. Waits for the next
 * comparison of a running audit, if that would cover the period from `sinceMs`.
 */
export async function auditedSinceMs(
  load: LoadAudited,
  { sinceMs, beforeMs }: { readonly sinceMs: number; readonly beforeMs: number },
  { clock, signal }: ReaderOptions,
): Promise<number> {
  for (const endMs = clock.now() + RUNNING_MS; ; await clock.sleep(POLL_MS, signal)) {
    const audited = await load();
    if (audited === undefined) return beforeMs;
    if (audited.upToMs >= beforeMs) return Math.min(audited.sinceMs, beforeMs);
    const isRunning = timeOfDay(clock) - audited.upToMs < RUNNING_MS && clock.now() < endMs;
    if (!isRunning || audited.sinceMs > sinceMs) return beforeMs;
  }
}

/** For a direction that isthmus replicates. */
export async function loadAudited(ports: AuditPorts, options: ReaderOptions): Promise<AuditedPeriod | undefined> {
  const progress = await loadProgress(ports.store);
  if (progress === undefined || lastStepBackMs(await ports.cursors.load()) > progress.sinceMs) return undefined;
  for (const side of ['source', 'destination'] as const)
    if (!belongTo(progress[side], await new TopicReader(ports[side], options).layout())) return undefined;
  return auditedPeriod(progress);
}
