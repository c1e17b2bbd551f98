/** The addresses to which the credentials of a cluster must not go, because the configuration gives them to another cluster. */
import { parseAdminUrls } from '../admin/index.js';
import { checkServiceUrls } from '../protocol/index.js';

export interface ClusterAddresses {
  readonly name: string;
  readonly serviceUrls: readonly string[];
  readonly adminUrls: readonly string[];
  readonly sniProxyUrl: string | undefined;
}

/**
 * Returns the name of the other cluster for each origin of an admin URL, and for each service URL. An address that `own` has too is
 * left out, because one ingress can serve several clusters.
 */
export function addressesOfOthers(
  own: ClusterAddresses,
  all: readonly ClusterAddresses[],
): ReadonlyMap<string, string> {
  const others = new Map<string, string>();
  for (const cluster of all) {
    for (const origin of adminOrigins(cluster)) others.set(origin, cluster.name);
    // An SNI proxy resolves the names of brokers itself. So a name means the same broker only through the same proxy.
    if (cluster.sniProxyUrl !== own.sniProxyUrl) continue;
    for (const url of brokerUrls(cluster)) others.set(url, cluster.name);
  }
  for (const address of [...adminOrigins(own), ...brokerUrls(own)]) others.delete(address);
  return others;
}

function adminOrigins({ adminUrls }: ClusterAddresses): readonly string[] {
  return parseAdminUrls(adminUrls).map(({ origin }) => origin);
}

function brokerUrls({ serviceUrls }: ClusterAddresses): readonly string[] {
  return checkServiceUrls(serviceUrls).map(({ text }) => text);
}
