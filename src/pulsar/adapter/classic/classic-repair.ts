/** What a repair of a classic topic asks and sends. It needs the permissions `consume` on both clusters and `produce` on the destination. */
import { z } from 'zod';
import type { Segment } from '../../../modules/layout/index.js';
import { systemClock } from '../../../platform/index.js';
import type { ClassicRepairPorts } from '../../classic/ports/index.js';
import { COMPACTION, persistentPath, quotaOf, reader, resultOf } from '../admin/index.js';
import { openProducer } from '../remote/index.js';
import { hasShadows, parseCursors } from '../subscriptions/index.js';
import { schemaStanding, schemaTranslator, segmentTopic } from '../topic/index.js';
import { appliedLimit } from './applied-limit.js';
import type { ClassicConnection } from './classic-connection.js';
import { parseSubscription } from './followed-topic.js';

type Cluster = Pick<ClassicConnection, 'name' | 'client' | 'admin'>;

const SEND_TIMEOUT_MS = 60_000;
const REPLICATOR = z.object({
  connected: z.boolean(),
  replicationDelayInSeconds: z.number(),
  replicationBacklog: z.number(),
});
const replicatorsIn = reader(z.object({ replication: z.record(z.string(), REPLICATOR) }));
const statisticsIn = reader(
  z.looseObject({
    backlogSize: z.number(),
    msgInCounter: z.unknown(),
    subscriptions: z.record(z.string(), z.unknown()),
  }),
);

/** `prefix` is that of our own subscriptions. */
export function classicRepairPorts(from: Cluster, to: Cluster, topic: string, prefix: string): ClassicRepairPorts {
  const name = `persistent://${topic}`;
  const read = async <T>({ admin }: Cluster, partition: Segment, what: string, parse: (value: unknown) => T) =>
    resultOf(await admin.read(`${persistentPath(segmentTopic(topic, partition))}/${what}`, parse));
  const anyPartition = async () => segmentTopic(topic, resultOf(await to.admin.layout(name)).active[0] as Segment);
  return {
    schemas: schemaTranslator({ client: from.client, topic: name }, { client: to.client, topic: anyPartition }),
    standing: (version) =>
      schemaStanding({ client: from.client, topic: name }, { client: to.client, topic: name }, version),
    async facts(partition) {
      const [here, there, statistics, threshold, ttlSeconds] = await Promise.all([
        read(from, partition, 'internalStats', parseCursors),
        read(to, partition, 'internalStats', parseCursors),
        read(to, partition, 'stats', statisticsIn),
        appliedLimit(to.admin, topic, 'compactionThreshold'),
        appliedLimit(to.admin, topic, 'messageTTL'),
      ]);
      const isShared = (cursor: string) =>
        there.acknowledged.has(cursor) && ![`${prefix}.`, 'pulsar.', COMPACTION].some((own) => cursor.startsWith(own));
      // An application can be away for a while. Its cluster then still has the role, or has counted its deliveries.
      const isConsumed = ([cursor, given]: [string, unknown]) => {
        if (!isShared(cursor)) return false;
        const { usage, role } = parseSubscription(to.name, given, statistics);
        return usage.hasConsumers || (role?.mirror === undefined && (usage.delivered > 0 || role?.active === to.name));
      };
      const wasCompacted = [here, there].some(({ acknowledged }) => acknowledged.has(COMPACTION));
      return {
        isCompacted: wasCompacted || (threshold === undefined ? undefined : threshold > 0),
        hasShadows: hasShadows(there),
        quota: await quotaOf(to.admin, name, statistics),
        backlogBytes: statistics.backlogSize,
        ttlMs: ttlSeconds && ttlSeconds * 1_000,
        acknowledged: new Map([...here.acknowledged].filter(([cursor]) => isShared(cursor))),
        consumed: Object.entries(statistics.subscriptions).flatMap((one) => (isConsumed(one) ? one[0] : [])),
      };
    },
    async replicator(partition) {
      const found = (await read(from, partition, 'stats', replicatorsIn)).replication[to.name];
      // Brokers round the age down.
      return (
        found && {
          isConnected: found.connected,
          backlog: found.replicationBacklog,
          oldestMs: (found.replicationDelayInSeconds + 1) * 1_000,
        }
      );
    },
    open(partition, onResult) {
      const place = {
        client: to.client,
        topic: segmentTopic(topic, partition),
        // A broker admits one producer of a name. It has no prefix, so that repairs with different settings exclude each other too.
        name: `isthmus.repair.${from.name}`,
        sourceCluster: from.name,
        clock: systemClock,
        sendTimeoutMs: SEND_TIMEOUT_MS,
        maxEntryBytes: (bytes: number) => bytes,
        onClosing: () => undefined,
      };
      return openProducer(place, onResult);
    },
  };
}
