/**
 * Advances a mirror while its follower runs. The replicator from the standby has seen each entry there, and its cursor says where
 * only copies from the active cluster lie. Those are acknowledged by their position, so that they do not cross the link again.
 */

import { hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Layout } from '../../../../modules/layout/index.js';
import { allEnded } from '../../../../platform/index.js';
import { totalOf } from '../../../core/recovery-point/index.js';
import { type CopyRun, copyRunOf, recordOf } from '../../../core/replication/index.js';
import { haveAllArrived, type StandbyPosition, TransferPlan } from '../../../core/subscriptions/index.js';
import type { LockedSubscription, SubscriptionCluster } from '../../../ports/index.js';
import { applyPlan } from '../apply-plan.js';
import { withLock } from '../attempts.js';
import { cursorsOf } from '../stale-cursors.js';
import { backlogsOn } from './backlog-gauge.js';
import { type Advance, advanceStandby, judgeOf } from './failover.js';

type Counts = Pick<TransferPlan['counts'], 'acknowledged' | 'unproven'>;

/** A run may pass the end of its segment in `position`. So call this before the snapshot that proves the position. */
export async function copyRunsOn(
  standby: SubscriptionCluster,
  active: SubscriptionCluster,
  layout: Layout,
  { ends, arrivals }: StandbyPosition,
): Promise<ReadonlyMap<number, CopyRun>> {
  const runs = new Map<number, CopyRun>();
  if (!arrivals.has(standby.cluster)) return runs;
  const records = await cursorsOf(standby, active);
  for (const [segmentId, segment] of layout.segments) {
    const [record, end] = [recordOf(segment, records), ends.get(segmentId)];
    const run = record && copyRunOf(record);
    if (run === undefined || end === undefined || !hasReached(end, run.after) || !hasReached(run.upTo, end)) continue;
    if (haveAllArrived(active.cluster, arrivals, run)) runs.set(segmentId, run);
  }
  return runs;
}

/** `hasUnproven` is true if the last advance has kept a message. The entries after it are acknowledged one by one, and so are read. */
export async function advanceMirror(advance: Advance, hasUnproven: boolean): Promise<Counts> {
  const runs = advance.standby?.copyRuns;
  if (hasUnproven || runs === undefined || runs.size === 0) return advanceStandby(advance);
  const first = await passRuns(advance, runs);
  if (first.unproven === 0) return first;
  const { acknowledged, unproven } = await advanceStandby(advance);
  return { acknowledged: first.acknowledged + acknowledged, unproven };
}

/** Reads only the backlog before the runs. If all of it is consumed, one acknowledgement covers a run. */
function passRuns(advance: Advance, runs: ReadonlyMap<number, CopyRun>): Promise<Counts> {
  const { subscription, to, scope, signal } = advance;
  const run = async (locked: LockedSubscription) => {
    const { ends, needed } = await judgeOf(advance);
    const upTo = new Map<number, SourcePosition>();
    for (const [segmentId, end] of ends) {
      const last = runs.has(segmentId) ? runs.get(segmentId)?.after : end;
      if (last !== undefined) upTo.set(segmentId, last);
    }
    const plan = new TransferPlan();
    await locked.read((id, entry) => plan.of(id).addDelivered(entry, needed(id, entry)), { upTo, signal });
    await applyPlan(locked, plan);
    const { acknowledged, unproven } = plan.counts;
    if (unproven > 0) return { acknowledged, unproven };
    const before = await backlogsOn(to, subscription);
    const open = [...runs].filter(([segmentId]) => ends.has(segmentId) && before.get(segmentId) !== 0);
    await allEnded(open.map(([segmentId, run]) => locked.acknowledge(segmentId, { upTo: run.upTo, entries: [] })));
    const passed = totalOf(before) - totalOf(await backlogsOn(to, subscription));
    return { acknowledged: acknowledged + Math.max(0, passed), unproven };
  };
  return withLock(to, subscription, run, scope);
}
