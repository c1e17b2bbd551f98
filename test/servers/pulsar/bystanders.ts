/** Judges whether clusters still work for everything that is not isthmus. Call it while the applications rest. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from '../../../scripts/real-brokers/brokers.js';
import { replicatedNamespace, sharedTenant } from '../../../scripts/real-brokers/replicating.js';
import { rest } from '../../../scripts/real-brokers/rest.js';
import { encodeMessage, parseEntry } from '../../../src/modules/entry/index.js';
import { createPulsarClient, type PulsarClient } from '../../../src/pulsar/adapter/protocol/index.js';
import { lastPositionOf, openReader } from '../../../src/pulsar/adapter/reading/index.js';
import { openLink } from '../../../src/pulsar/adapter/remote/index.js';

const MESSAGES = 100;
const REST_MS = 2_000;
const IGNORED = { onReceipt: () => undefined, onSendError: () => undefined, onClosed: () => undefined };

interface Statistics {
  readonly msgInCounter: number;
  readonly replication: Record<string, { readonly replicationBacklog: number }>;
  readonly subscriptions: Record<string, { readonly msgBacklog: number; readonly isDurable: boolean }>;
}

interface Partition extends Statistics {
  readonly cluster: Cluster;
  readonly topic: string;
}

interface Options {
  /** The namespaces to judge. Default: all that Pulsar replicates. */
  readonly namespaces?: readonly string[];
  /** True if isthmus runs or was removed. The subscriptions of a process that was only stopped keep their backlog. */
  readonly drainsOwn?: boolean;
  /** How long the clusters may need to settle. A replicator waits up to a minute before it connects again. */
  readonly patienceMs?: number;
}

/** Rejects with each complaint. */
export async function judgeBystanders(clusters: readonly Cluster[], options: Options = {}): Promise<void> {
  const clients = new Map(clusters.map((cluster) => [cluster, clientOf(cluster)]));
  try {
    const unrelated = await sendUnrelated(clients);
    for (const endMs = Date.now() + (options.patienceMs ?? 120_000); ;) {
      const before = await partitionsOf(clusters, options);
      await sleep(REST_MS);
      const now = await partitionsOf(clusters, options);
      const complaints = [
        ...now.flatMap((one) => [...stalled(one, now), ...growing(one, before, options)]),
        ...(await refusals(clients, now)),
        ...(await miscounted(clients, unrelated)),
      ];
      if (complaints.length === 0) return;
      if (Date.now() > endMs) throw new Error(`the judge of bystanders complains:\n${complaints.join('\n')}`);
    }
  } finally {
    await Promise.all(Array.from(clients.values(), (client) => client.close()));
  }
}

type Clients = ReadonlyMap<Cluster, PulsarClient>;

function clientOf({ serviceUrl, secure }: Cluster): PulsarClient {
  return createPulsarClient({
    serviceUrls: [secure?.plainServiceUrl ?? serviceUrl],
    ...(secure && { token: async () => secure.token('admin') }),
  });
}

const pathOf = (topic: string) => topic.replace('://', '/').replace(/[^/]+$/, encodeURIComponent);
const placeOf = ({ topic, cluster }: Partition) => `${topic} on ${cluster.name}`;

async function partitionsOf(clusters: readonly Cluster[], { namespaces }: Options): Promise<readonly Partition[]> {
  const found: Partition[] = [];
  for (const cluster of clusters) {
    const list = (path: string) => rest(cluster, 'GET', path) as Promise<string[]>;
    const all = (await Promise.all((await list('tenants')).map((tenant) => list(`namespaces/${tenant}`)))).flat();
    for (const namespace of all.filter((one) => !one.startsWith('bystanders-'))) {
      if (!(namespaces?.includes(namespace) ?? (await list(`namespaces/${namespace}/replication`)).length > 1))
        continue;
      for (const topic of (await list(`persistent/${namespace}`)).filter((one) => !one.includes('/__'))) {
        const statistics = await rest(cluster, 'GET', `${pathOf(topic)}/stats?getPreciseBacklog=true`).catch(
          (error: Error) => {
            // Brokers delete idle topics.
            if (!error.message.includes(': 404 ')) throw error;
          },
        );
        if (statistics !== undefined) found.push({ ...(statistics as Statistics), cluster, topic });
      }
    }
  }
  return found;
}

/** A replicator has to drain if its destination runs, and has the partition. */
function* stalled(partition: Partition, all: readonly Partition[]): Iterable<string> {
  for (const { cluster } of all.filter(({ topic }) => topic === partition.topic)) {
    const backlog = partition.replication[cluster.name]?.replicationBacklog ?? 0;
    if (backlog > 0) yield `the replicator of ${placeOf(partition)} keeps ${backlog} entries for ${cluster.name}`;
  }
}

function* growing(partition: Partition, before: readonly Partition[], { drainsOwn }: Options): Iterable<string> {
  const earlier = before.find((one) => placeOf(one) === placeOf(partition));
  if (partition.msgInCounter !== earlier?.msgInCounter) yield `${placeOf(partition)} grows without an application`;
  for (const [name, { msgBacklog, isDurable }] of Object.entries(partition.subscriptions)) {
    if (drainsOwn && isDurable && name.startsWith('isthmus.') && msgBacklog > 0)
      yield `${name} keeps ${msgBacklog} entries of ${placeOf(partition)}`;
  }
}

/** A broker refuses a new producer at a full quota and at a fence. */
async function refusals(clients: Clients, partitions: readonly Partition[]): Promise<readonly string[]> {
  const all = partitions.map(async (one) => {
    const result = await openLink(clients.get(one.cluster) as PulsarClient, { topic: one.topic }, IGNORED);
    if (result.type !== 'opened') return [`${placeOf(one)} refuses a producer: ${JSON.stringify(result)}`];
    await result.producer.close();
    return [];
  });
  return (await Promise.all(all)).flat();
}

/** Writes on each cluster into a new replicated topic. All replicators between two brokers share their connections. */
async function sendUnrelated(clients: Clients): Promise<string> {
  const clusters = [...clients.keys()];
  const tenant = `bystanders-${randomUUID().slice(0, 8)}`;
  const topic = `persistent://${tenant}/other/events`;
  await sharedTenant(clusters, tenant);
  await replicatedNamespace(clusters, `${tenant}/other`, { retains: true });
  const sending = Array.from(clients, async ([{ name: producerName }, client]) => {
    const result = await client.openProducer({ topic }, IGNORED);
    if (result.type !== 'opened') throw new Error(`${producerName} refuses a producer: ${JSON.stringify(result)}`);
    for (let sequenceId = 0n; sequenceId < MESSAGES; sequenceId++) {
      const outer = { producerName, sequenceId, publishTimeMs: Date.now() };
      result.producer.send(sequenceId, 1, encodeMessage(new Uint8Array(1), { outer, stamp: false }));
      await sleep(20);
    }
  });
  await Promise.all(sending);
  return topic;
}

async function miscounted(clients: Clients, topic: string): Promise<readonly string[]> {
  const all = Array.from(clients, async ([{ name }, client]) => {
    const seen: string[] = [];
    const end = await lastPositionOf(client, topic, 'judge');
    const reader = await openReader(client, { topic, name: 'judge', after: undefined }, ({ bytes }) => {
      const { producerName, sequenceId } = parseEntry(bytes).metadata;
      seen.push(`${producerName} ${sequenceId}`);
    });
    if (end !== undefined) await reader.reach(end, AbortSignal.timeout(60_000));
    await reader.close();
    const sent = MESSAGES * clients.size;
    const { size } = new Set(seen);
    return size === sent && seen.length === sent
      ? []
      : [`an unrelated topic on ${name} has ${size} of ${sent} messages, and ${seen.length - size} duplicates`];
  });
  return (await Promise.all(all)).flat();
}
