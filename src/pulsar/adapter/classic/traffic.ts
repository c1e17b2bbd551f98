/** Reads what Pulsar's own replicator sends of a classic topic. Brokers measure these rates over about a minute. */
import { z } from 'zod';
import type { TopicTraffic } from '../../classic/decide/index.js';
import { isAbsent, type PulsarAdmin, persistentPath, resultOf } from '../admin/index.js';

const NUMBER = z.number().catch(0);
const REPLICATORS = z.object({
  replication: z.record(z.string(), z.object({ msgThroughputOut: NUMBER })).catch({}),
});
const STORED = z.object({ totalSize: NUMBER, numberOfEntries: NUMBER });

export async function trafficOf(admin: PulsarAdmin, topic: string): Promise<TopicTraffic | undefined> {
  const name = `persistent://${topic}`;
  const statistics = await admin.classic.statistics(name);
  if (isAbsent(statistics)) return undefined;
  const { count, partitions, isWhole } = resultOf(statistics);
  const sent = new Map<string, number>();
  for (const one of partitions.values()) {
    for (const [to, { msgThroughputOut }] of Object.entries(REPLICATORS.parse(one).replication))
      sent.set(to, (sent.get(to) ?? 0) + msgThroughputOut);
  }
  const [first] = partitions.keys();
  if (first === undefined) return { partitions: count, sent, entryBytes: 0 };
  const path = persistentPath(isWhole ? name : `${name}-partition-${first}`);
  const { totalSize, numberOfEntries } = resultOf(
    await admin.read(`${path}/internalStats`, (one) => STORED.parse(one)),
  );
  return { partitions: count, sent, entryBytes: totalSize / Math.max(1, numberOfEntries) };
}
