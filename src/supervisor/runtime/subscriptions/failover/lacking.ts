/**
 * A standby deletes messages while it lacks the subscription. A failover to it must then leave them on the lost cluster, which only
 * `lacking` in the failover record says. So that field is stored before a standby becomes a mirror, and goes only after a comparison.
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
  const record = (await records.load()).get(subscription) ?? { atMs: Math.floor(timeOfDay(clock)) };
  if (record.lacking !== lacking) await records.write(subscription, { ...record, lacking });
}

export async function removeLacking({ subscription, from, to }: Standby): Promise<void> {
  const records = to.failoversFrom(from.cluster);
  const record = (await records.load()).get(subscription);
  if (record?.lacking === undefined || record.isRewound) return;
  const { lacking: _, ...rest } = record;
  await records.write(subscription, rest.evidence === undefined ? undefined : rest);
}
