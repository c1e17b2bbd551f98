/** Connects to the cluster of a topic. */
import { messageOf } from '../../../modules/errors.js';
import type { Settings } from '../decide/options.js';
import { Broker } from './broker.js';
import { BrokerConnections } from './broker-connections.js';
import type { Client } from './client.js';
import { Coordinator, REBALANCE_MS } from './coordinator.js';
import { KafkaCluster } from './kafka-cluster.js';
import { Leaders } from './leaders.js';

export interface Connected {
  readonly cluster: KafkaCluster;
  readonly leaders: Leaders;
  readonly coordinator: Coordinator | undefined;
  close(): Promise<unknown>;
}

export async function connect(client: Client, { topic, groupId, client: options }: Settings): Promise<Connected> {
  const forLookups = new BrokerConnections(client, options);
  const forFetches = new BrokerConnections(client, options);
  const forGroup = new BrokerConnections(client, { ...options, requestTimeout: REBALANCE_MS + 5_000 });
  const close = (): Promise<unknown> => Promise.all([forLookups, forFetches, forGroup].map((one) => one.close()));
  const cluster = new KafkaCluster(forLookups, options);
  try {
    await cluster.checkVersions(groupId !== undefined);
    const leaders = new Leaders(
      await cluster.describe(topic),
      () => cluster.describe(topic),
      (address, id) => new Broker(address, { name: topic, id }, forLookups, forFetches),
    );
    const coordinator =
      groupId === undefined
        ? undefined
        : new Coordinator(groupId, topic, forGroup, () => cluster.coordinatorOf(groupId));
    return { cluster, leaders, coordinator, close };
  } catch (error) {
    await close();
    const reason = messageOf(error);
    // A broker gives no reason when it refuses a client that has not authenticated.
    const advice = /Connection closed/.test(reason) ? '. Check that client.tls and client.sasl fit its listener' : '';
    throw new Error(`topic ${topic} cannot be opened: ${reason}${advice}`);
  }
}
