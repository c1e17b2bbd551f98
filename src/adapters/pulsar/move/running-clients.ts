/** Finds the clients of applications on both ends of a move, and disconnects those of the source. */
import { IsthmusError } from '../../../core/errors.js';
import { isApplicationSubscription } from '../../../core/inventory/index.js';
import type { ClientCounts, RunningClients } from '../../../ports/index.js';
import { objectOf, type PulsarAdmin, persistentPath, valuesOf } from '../admin/index.js';
import { CLIENT_VERSION } from '../protocol/index.js';
import { required } from '../topic/index.js';
import { type ConnectedClient, describeClient, type Ledgers, planClients } from './client-plan.js';
import type { MoveEnds } from './cutover.js';
import type { Begun, TopicMark } from './record.js';

export function runningClients(ends: MoveEnds, begun: Begun): RunningClients {
  const { move, from, to, subscriptionPrefix } = ends;
  const clientsOf = (end: 'source' | 'destination') =>
    connectedClients((end === 'source' ? from : to).admin, begun[end].topic, subscriptionPrefix);
  return {
    async plan() {
      checkSameShape(begun);
      const clients = await clientsOf('source');
      const consumers = clients.filter((one) => one.role === 'consumer');
      const ledgers = Array.from(new Set(consumers.map(({ partition }) => partition)), async (partition) => {
        const subscriptions = consumers.flatMap((one) => (one.partition === partition ? one.subscription : []));
        return [partition, await ledgersOf(ends, partitionName(begun.source, partition), subscriptions)] as const;
      });
      return planClients(clients, new Map(await Promise.all(ledgers)), move.accept);
    },
    connectedTo: async (end) => [...new Set((await clientsOf(end)).map(describeClient))],
    count: async (end) => countClients(await clientsOf(end)),
    async disconnect() {
      const { topic } = begun.source;
      const call = { method: 'PUT', path: `${persistentPath(topic)}/unload`, as: 'layout' } as const;
      required(await from.admin.classic.requests.change(call), `unloading ${topic}`);
    },
  };
}

/** Hosts cannot tell clients apart, because a broker may see only the address of a proxy. */
function countClients(clients: readonly ConnectedClient[]): ClientCounts {
  const [counts, byPartition] = [new Map<string, number>(), new Map<string, number>()];
  for (const client of clients) {
    const kind = client.role === 'consumer' ? `a consumer of ${client.subscription}` : `a ${client.role}`;
    const key = `${client.partition} ${kind}`;
    const count = (byPartition.get(key) ?? 0) + 1;
    byPartition.set(key, count);
    counts.set(kind, Math.max(count, counts.get(kind) ?? 0));
  }
  return counts;
}

function checkSameShape({ source, destination }: Begun): void {
  const { topic, partitions } = source;
  if (partitions !== undefined && topic === destination.topic && partitions === destination.partitions) return;
  const [before, after] = [source, destination].map((one) =>
    one.partitions === undefined ? one.topic : `${one.topic} with ${one.partitions} partitions`,
  );
  throw new IsthmusError(
    'invalidOperation',
    `${before} moves to ${after}: running clients need a classic topic that keeps its name and its number of partitions`,
  );
}

function partitionName({ topic, partitions }: TopicMark, partition: number): string {
  return partitions === 0 ? topic : `${topic}-partition-${partition}`;
}

async function connectedClients(admin: PulsarAdmin, topic: string, prefix: string): Promise<ConnectedClient[]> {
  const clients: ConnectedClient[] = [];
  for (const [partition, statistics] of required(await admin.classic.statistics(topic), topic).partitions) {
    const ofApplications = (list: unknown) => listOf(list).filter((one) => one.clientVersion !== CLIENT_VERSION);
    const about = ({ clientVersion, address }: Readonly<Record<string, unknown>>) => ({
      partition,
      version: String(clientVersion ?? 'no version'),
      host: String(address ?? 'an unknown host').replace(/^\/|:\d+$/g, ''),
    });
    for (const one of ofApplications(statistics.publishers))
      clients.push({ ...about(one), role: 'producer', isExclusive: String(one.accessMode).includes('Exclusive') });
    for (const [subscription, value] of Object.entries(valuesOf(statistics.subscriptions))) {
      if (!isApplicationSubscription(subscription, prefix)) continue;
      const { consumers, isDurable, type } = objectOf(value);
      for (const one of ofApplications(consumers).map(about)) {
        clients.push(
          isDurable === false
            ? { ...one, role: 'reader' }
            : { ...one, role: 'consumer', subscription, type: String(type) },
        );
      }
    }
  }
  return clients;
}

async function ledgersOf(
  { from, to }: MoveEnds,
  partition: string,
  subscriptions: readonly string[],
): Promise<Ledgers> {
  const read = async (admin: PulsarAdmin) =>
    required(await admin.read(`${persistentPath(partition)}/internalStats`, objectOf), partition);
  const [source, destination] = await Promise.all([read(from.admin), read(to.admin)]);
  const idsOf = (ledgers: unknown) => listOf(ledgers).map(({ ledgerId }) => BigInt(String(ledgerId)));
  // The name of a cursor is that of its subscription, encoded as in a form.
  const oldest = Object.entries(valuesOf(source.cursors))
    .filter(([name]) => subscriptions.includes(decodeURIComponent(name.replaceAll('+', ' '))))
    .map(([, cursor]) => BigInt(String(objectOf(cursor).markDeletePosition).replace(/:.*/, '')));
  return {
    source: idsOf(source.ledgers).filter((id) => oldest.length === 0 || oldest.some((first) => id >= first)),
    destination: idsOf(destination.ledgers),
  };
}

function listOf(value: unknown) {
  return Array.isArray(value) ? value.map(objectOf) : [];
}
