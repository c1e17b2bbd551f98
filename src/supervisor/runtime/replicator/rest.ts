/** Finds out whether a replicator has anything left to do, so that its topic can sleep. */

import { timeOfDay } from '../../../platform/index.js';
import { hasUnstoredProblem } from '../../core/health/index.js';
import type { RemoteTopicLayout } from '../../ports/index.js';
import type { OwnershipHost } from './ownership.js';
import { hasOpenReports } from './reports.js';
import type { Activity, ReplicatorStatus } from './types.js';

const STILL_MS = 5_000;
/** A topic that is only checked at a start falls asleep within this time, and needs no second registration. In milliseconds. */
const FRESH_MS = 3_000;

export function activityOf(
  { clock, drivers, records, sourceLayout }: OwnershipHost,
  remote: RemoteTopicLayout | undefined,
  { state, failure, counters, segments }: ReplicatorStatus,
): Activity | undefined {
  const source = sourceLayout();
  if (source === undefined || remote === undefined) return undefined;
  const live = segments.filter((one) => one.state !== 'drained');
  const waits = ({ segmentId, state, failure, waitingFor, unsettledEntries }: (typeof live)[number]) =>
    state === 'running' &&
    failure === undefined &&
    source.segments.get(segmentId)?.state === 'active' &&
    // The error of a read stays until the next entry comes. Only `proveRest` finds out whether the next read works.
    (drivers.get(segmentId)?.isIdle || (waitingFor.for === 'source' && unsettledEntries === 0));
  const hasReport = hasOpenReports(records) || hasUnstoredProblem(segments, timeOfDay(clock));
  const isWell = state === 'running' && failure === undefined && !hasReport;
  return {
    source,
    remote,
    identities: Array.from(drivers.values(), ({ identity }) => identity),
    entries: Object.values(counters.skipped).reduce(
      (sum, n) => sum + n,
      counters.verbatimEntries + counters.rebatchedEntries,
    ),
    isIdle: isWell && live.length === source.active.length && live.every(waits),
    isBlocked: failure !== undefined || live.some(({ stillMs = 0 }) => stillMs > STILL_MS),
  };
}

/** Asks both clusters. True if no segment has anything left. Rejects if a cluster has gone back in time, or does not answer. */
export async function proveRest(host: OwnershipHost, unclaimed: ReadonlySet<number>): Promise<boolean> {
  const { drivers, source, sourceLayout } = host;
  if (!sourceLayout()?.active.every(({ segmentId }) => drivers.has(segmentId))) return false;
  // The watch of a sleeping topic would not notice that the subscription was deleted while it had consumers.
  if (!(await source.idleness.renewSubscription(FRESH_MS))) return false;
  const own = Array.from(drivers.values(), (driver) => driver.proveRest());
  const others = Array.from(unclaimed, async (segmentId) => (await source.backlog(segmentId)) === 0);
  return (await Promise.all([...own, ...others])).every(Boolean);
}
