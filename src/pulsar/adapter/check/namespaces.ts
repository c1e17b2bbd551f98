/** Names the replicated namespaces that no entry covers, in the tenants that have a prepared failover. No pattern finds a new namespace. */
import { matches, namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { type AdminFailure, isAbsent, valuesOf } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { each } from './each.js';
import type { ClusterSurvey } from './survey.js';

const ABOUT = { severity: 'advice', code: 'namespaceNotCovered' } as const;

export function uncoveredNamespaces({ selection, clusters }: ClusterSurvey): Promise<readonly PlacedFinding[]> {
  const classic = [...(selection.classicTopics ?? [])];
  const tenants = classic.flatMap(([entry, { subscriptions }]) =>
    subscriptions?.length ? entry.slice(0, entry.indexOf('/')) : [],
  );
  const entries = [...classic.map(([entry]) => entry), ...selection.topics.keys(), ...(selection.moves?.keys() ?? [])];
  const isCovered = (namespace: string) => entries.some((entry) => matches(namespaceOf(entry), namespace));
  return each(new Set(tenants), (tenant) => findingsOf(tenant, clusters, isCovered));
}

async function findingsOf(
  tenant: string,
  clusters: ClusterSurvey['clusters'],
  isCovered: (namespace: string) => boolean,
): Promise<readonly PlacedFinding[]> {
  const replicated = new Set<string>();
  const failures = new Map<string, AdminFailure>();
  const look = async ({ name, admin }: PulsarConnection, namespace: string) => {
    const policy = await admin.namespacePolicy(namespace, 'replication');
    if (policy.type === 'ok') {
      const listed = Object.values(valuesOf(policy.value)).map(String);
      if (listed.filter((one) => clusters.has(one)).length > 1) replicated.add(namespace);
    } else if (!isAbsent(policy)) failures.set(name, policy);
    return [];
  };
  for (const cluster of clusters.values()) {
    const listed = await cluster.admin.namespaces(tenant);
    if (listed.type === 'ok') {
      const others = listed.value.filter(
        (one) => !isCovered(one) && !replicated.has(one) && one !== cluster.stateNamespace,
      );
      await each(others, (namespace) => look(cluster, namespace));
    } else if (!isAbsent(listed)) failures.set(cluster.name, listed);
  }
  const where = `tenant ${tenant}`;
  const unread = Array.from(failures, ([cluster, { type, reason }]): PlacedFinding => {
    const isHidden = type === 'unauthorized';
    const why = isHidden ? 'the role may not list them or read their policies' : reason;
    const what = `it is not known whether all replicated namespaces of ${tenant} are covered: ${why}`;
    const remedy = isHidden ? 'name a layoutToken of a tenant admin' : 'remove the cause, and check again';
    return { ...ABOUT, place: { cluster }, where: `${where} on cluster ${cluster}`, what, remedy };
  });
  if (replicated.size === 0) return unread;
  const what = `Pulsar replicates namespaces that no entry covers: ${[...replicated].sort().join(', ')}`;
  const remedy = 'give each an entry under classicTopics; subscriptions: [] says that it needs no failover';
  return [{ ...ABOUT, place: {}, where, what, remedy }, ...unread];
}
