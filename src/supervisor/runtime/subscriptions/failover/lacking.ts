/**
 * A standby deletes messages while it lacks the subscription. A failover to it must then leave them on the lost cluster, which only
 * the failover record says. So two fields are stored before a standby becomes a mirror. `lacking` causes a question, and goes after
 * a comparison of sizes. Markers and divided batches can fool that comparison, so `lackingUpToMs` goes only when those messages are consumed.
 */

import { timeOfDay } from '../../../../platform/index.js';
import { totalOf } from '../../../core/recovery-point/index.js';
import type { Clock, SubscriptionCluster } from '../../../ports/index.js';
import { backlogsOn } from './backlog-gauge.js';

interface Standby {
  readonly subscription: string;
  readonly from: SubscriptionCluster;
  readonly to: SubscriptionCluster;
}

/** The backlog of the standby in entries, and by how many it is shorter than that of the active cluster. */
export async function compareBacklogs({ subscription, from, to }: Standby) {
  const active = totalOf(await backlogsOn(from, subscription));
  const standby = totalOf(await backlogsOn(to, subscription));
  return { standby, lacking: Math.max(0, active - standby) };
}

export async function storeLacking({ subscription, from, to }: Standby, lacking: number, clock: Clock): Promise<void> {
  if (lacking === 0) return;
  const records = to.failoversFrom(from.cluster);
  const nowMs = Math.floor(timeOfDay(clock));
  const record = (await records.load()).get(subscription) ?? { atMs: nowMs };
  await records.write(subscription, { ...record, lacking, lackingUpToMs: nowMs });
}

/** `consumedUpToMs` is a stored `lackingUpToMs` after which the active cluster had no backlog. */
export async function removeLacking({ subscription, from, to }: Standby, consumedUpToMs?: number): Promise<void> {
  const records = to.failoversFrom(from.cluster);
  const record = (await records.load()).get(subscription);
  if (record === undefined || record.isRewound) return;
  const { lacking: _, lackingUpToMs, ...rest } = record;
  if (lackingUpToMs === undefined || lackingUpToMs === consumedUpToMs)
    await records.write(subscription, rest.evidence === undefined ? undefined : rest);
  else await records.write(subscription, { ...rest, lackingUpToMs });
}
