/** Real clusters that copy classic topics to each other with Pulsar's own replicator. */
import { type BrokerOptions, type Brokers, type Cluster, startNamed } from './brokers.js';
import { rest } from './rest.js';

const NAMES = ['east', 'west', 'north'];

/** Starts a cluster for each version: `east`, `west` and `north`. They know each other, and have the tenant `geo`. */
export async function startReplicating(
  options: BrokerOptions = {},
  versions: readonly NonNullable<BrokerOptions['version']>[] = [4, 5],
): Promise<Brokers> {
  const names = NAMES.slice(0, versions.length);
  const settings = { systemTopicEnabled: true, topicLevelPoliciesEnabled: true, ...options.settings };
  const brokers = await startNamed(names, (i) => ({ ...options, settings, version: versions[i] ?? 5 }));
  try {
    await sharedTenant(brokers.all, 'geo');
    return brokers;
  } catch (error) {
    await brokers.stop();
    throw error;
  }
}

/** Makes the clusters known to each other, and creates a tenant that may use all of them. */
export async function sharedTenant(
  clusters: readonly Cluster[],
  tenant: string,
  adminRoles: readonly string[] = [],
): Promise<void> {
  for (const cluster of clusters) {
    for (const other of clusters.filter((one) => one !== cluster)) {
      await rest(cluster, 'PUT', `clusters/${other.name}`, addressOf(other)).catch(async (error: unknown) => {
        // Other tests share these clusters.
        if (!((await rest(cluster, 'GET', 'clusters')) as readonly string[]).includes(other.name)) throw error;
      });
    }
    await rest(cluster, 'PUT', `tenants/${tenant}`, { adminRoles, allowedClusters: clusters.map(({ name }) => name) });
  }
}

/** The record with which another cluster reaches this one. */
export function addressOf({ adminUrl, serviceUrl, secure }: Cluster): object {
  if (secure === undefined) return { serviceUrl: adminUrl, brokerServiceUrl: serviceUrl };
  return {
    serviceUrl: secure.plainAdminUrl,
    brokerServiceUrl: secure.plainServiceUrl,
    authenticationPlugin: 'org.apache.pulsar.client.impl.auth.AuthenticationToken',
    authenticationParameters: `token:${secure.token('broker')}`,
  };
}

/**
 * Creates a namespace of the tenant `geo` that all the clusters replicate. With `isOneWay`, only the first one sends. With
 * `retains`, the clusters keep acknowledged messages for an hour, up to 100 MB.
 */
export async function replicatedNamespace(
  clusters: readonly Cluster[],
  namespace: string,
  { isOneWay = false, retains = false } = {},
): Promise<void> {
  // The first cluster comes last, so that its replicators find the namespace on the others.
  for (const cluster of clusters.toReversed()) {
    const names = isOneWay && cluster !== clusters[0] ? [cluster.name] : clusters.map(({ name }) => name);
    await rest(cluster, 'PUT', `namespaces/${namespace}`, {
      bundles: { numBundles: 1 },
      replication_clusters: names,
      ...(retains && { retention_policies: { retentionTimeInMinutes: 60, retentionSizeInMB: 100 } }),
    });
  }
}
