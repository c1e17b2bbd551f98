/** Reads what the statistics of one partition show about a replicator that stands still. */
import { z } from 'zod';
import type { ReplicatorSigns } from '../../classic/decide/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { byName, persistentPath, reader, resultOf } from '../admin/index.js';

/** Brokers report -1 for a quota that is not set, and older ones lack the quotas. */
const NUMBER = z.number().catch(-1);
const signsIn = reader(
  z.object({
    replication: byName(z.object({ connected: z.boolean() })),
    backlogSize: NUMBER,
    backlogQuotaLimitSize: NUMBER,
    oldestBacklogMessageAgeSeconds: NUMBER,
    backlogQuotaLimitTime: NUMBER,
    ongoingTxnCount: NUMBER,
  }),
);

export async function replicatorSigns(
  admin: PulsarAdmin,
  topic: string,
  partition: number,
): Promise<ReplicatorSigns | undefined> {
  const count = await admin.classic.partitionCount(`persistent://${topic}`);
  if (count.type === 'notFound') return undefined;
  const name = `persistent://${topic}${resultOf(count) === 0 ? '' : `-partition-${partition}`}`;
  const read = await admin.read(
    `${persistentPath(name)}/stats?subscriptionBacklogSize=false&excludeConsumers=true`,
    signsIn,
  );
  if (read.type === 'notFound') return undefined;
  const found = resultOf(read);
  const reaches = (used: number, limit: number) => limit > 0 && used >= limit;
  return {
    connectedTo: [...found.replication].flatMap(([cluster, { connected }]) => (connected ? cluster : [])),
    isQuotaFull:
      reaches(found.backlogSize, found.backlogQuotaLimitSize) ||
      reaches(found.oldestBacklogMessageAgeSeconds, found.backlogQuotaLimitTime),
    hasTransactions: found.ongoingTxnCount > 0,
  };
}
