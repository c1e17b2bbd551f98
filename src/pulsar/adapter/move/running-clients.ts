/** Finds the clients of applications on both ends of a move, and disconnects those of the source. */
import { type ConnectedClient, describeClient } from '../../../supervisor/core/inventory/index.js';
import type { ClientCounts, ClusterEnd, RunningClients } from '../../../supervisor/ports/private/index.js';
import { persistentPath } from '../admin/index.js';
import { required } from '../topic/index.js';
import { connectedClients, planOfClients } from './client-facts.js';
import type { MoveEnds } from './cutover.js';
import type { Begun } from './record.js';

export function runningClients(ends: MoveEnds, begun: Begun): RunningClients {
  const { from, to, subscriptionPrefix } = ends;
  const clientsOf = (end: ClusterEnd) =>
    connectedClients((end === 'source' ? from : to).admin, begun[end].topic, subscriptionPrefix);
  return {
    plan: () => planOfClients(ends, begun),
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
