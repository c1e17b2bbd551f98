/** Measures and clears the backlogs of the audit's subscriptions on a classic topic. */

import { systemClock, timeOfDay } from '../../../platform/index.js';
import { type AuditBacklog, hasQuota } from '../../../supervisor/core/comparison/index.js';
import {
  backlogsIn,
  isAbsent,
  type PulsarAdmin,
  persistentPath,
  quotaOf,
  resultOf,
  subscriptionInPath,
} from '../admin/index.js';

export async function auditBacklogs(
  admin: PulsarAdmin,
  topic: string,
  prefix: string,
  onOmitted?: (reason: string) => void,
): Promise<readonly AuditBacklog[]> {
  const name = `persistent://${topic}`;
  const all = await admin.classic.reportedStatistics(name);
  if (isAbsent(all)) return [];
  const { count, partitions, isWhole } = resultOf(all);
  const ownIn = ({ subscriptions }: ReturnType<typeof backlogsIn>) =>
    [...subscriptions].filter(([subscription]) => subscription.startsWith(prefix));
  const reads = Array.from({ length: count }, async (_, index) => {
    const partition = isWhole ? name : `${name}-partition-${index}`;
    // A broker leaves out the partitions that it could not ask. One that fails again must not hide the others.
    const alone = partitions.has(index) ? undefined : await admin.persistentStats(partition);
    if (alone !== undefined && alone.type !== 'ok') {
      if (!isAbsent(alone)) onOmitted?.(`partition ${index} cannot be read: ${alone.reason}`);
      return [];
    }
    const statistics = alone?.value ?? partitions.get(index);
    let facts = backlogsIn(statistics);
    if (ownIn(facts).length === 0) return [];
    const quota = await quotaOf(admin, name, statistics);
    if (hasQuota(quota) && ownIn(facts).some(([, { msgBacklog }]) => msgBacklog > 0)) {
      // For the ages, the broker reads an entry of each subscription.
      const query = `getPreciseBacklog=true&subscriptionBacklogSize=true&getEarliestTimeInBacklog=${quota.ageMs > 0}`;
      facts = resultOf(await admin.read(`${persistentPath(partition)}/stats?${query}`, backlogsIn));
    }
    return ownIn(facts).map(([subscription, { msgBacklog, backlogSize, earliestMsgPublishTimeInBacklog: atMs }]) => {
      const byPublishTime = atMs > 0 ? timeOfDay(systemClock) - atMs : 0;
      // The broker's own figure is as old as its last check. It helps if the clock of a producer is ahead.
      const isOldest = facts.oldestBacklogMessageSubscriptionName === subscription;
      const ageMs = Math.max(byPublishTime, isOldest ? facts.oldestBacklogMessageAgeSeconds * 1_000 : 0);
      return { partition, subscription, entries: msgBacklog, bytes: Math.max(0, backlogSize), ageMs, quota };
    });
  });
  return (await Promise.all(reads)).flat();
}

/** Needs no consumer, so it works while the audit is connected, and at the topic's limit of consumers. */
export async function giveWay(admin: PulsarAdmin, { partition, subscription }: AuditBacklog): Promise<void> {
  const path = `${persistentPath(partition)}/subscription/${subscriptionInPath(subscription)}/skip_all`;
  const cleared = await admin.done('POST', path, { as: 'data' });
  if (cleared.type !== 'notFound') resultOf(cleared);
}
