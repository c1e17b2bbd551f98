/** Reads the settings that come from Pulsar's namespace policies: the replication clusters and the message TTL. */
import type { DeletingLimit } from '../../../supervisor/core/replication/index.js';
import {
  entriesOn,
  isPattern,
  matches,
  type NamespacePolicies,
  namespaceOf,
  type Selection,
} from '../../../supervisor/core/selection/index.js';
import type { Finding, PoliciesRead } from '../../../supervisor/ports/index.js';
import {
  type AdminFailure,
  type HidingRules,
  hidingRulesOf,
  limitsOf,
  type PulsarAdmin,
  readNamespace,
} from '../admin/index.js';
import { deletingLimits } from '../source/index.js';
import type { PulsarConnection } from './connection.js';

const RIGHTS = 'name a layoutToken of a tenant admin, or of a super-user if the configuration has a * for the tenant';

/** Reads the policies of all namespaces in which the configuration can select topics. */
export async function readPolicies(
  selection: Selection,
  { name, admin }: Pick<PulsarConnection, 'name' | 'admin'>,
  onRead?: (namespace: string, limits: readonly DeletingLimit[], hiding: HidingRules) => void,
): Promise<PoliciesRead> {
  const policies = new Map<string, NamespacePolicies>();
  const findings: Finding[] = [];
  const fault = (what: string, { type, reason }: AdminFailure) => {
    const remedy = type === 'unauthorized' ? RIGHTS : 'look into the logs of the brokers';
    findings.push({ severity: 'fault', where: `cluster ${name}`, what: `${what}: ${reason}`, remedy });
  };
  for (const namespace of await namespacesOn(admin, entriesOn(selection, name), fault)) {
    const limits = await readNamespace(admin, namespace, (...read) => ({
      ...limitsOf(...read),
      deleting: deletingLimits(...read).limits,
      hiding: hidingRulesOf(...read),
    }));
    if (limits.type !== 'ok') {
      if (limits.type !== 'notFound') fault(`the policies of ${namespace} cannot be read`, limits);
      continue;
    }
    onRead?.(namespace, limits.value.deleting, limits.value.hiding);
    const { replicationClusters: clusters, messageTtlSeconds: ttl } = limits.value;
    if (clusters === 'unknown' && usesPolicy(selection, namespace)) {
      fault(`the policies of ${namespace} cannot be read`, {
        type: 'unauthorized',
        reason: 'the role has too few permissions',
      });
      // Omit an unreadable namespace policy, so that the last known one stays in effect. An empty one would stop replication.
      continue;
    }
    policies.set(namespace, {
      clusters: clusters === 'unknown' ? [] : clusters,
      messageTtlSeconds: ttl === 'unknown' ? 0 : ttl,
    });
  }
  return { policies, findings };
}

/** Warns if no `replication_clusters` policy lists this cluster, which suggests that Pulsar knows it by another name. */
export function unknownName(
  selection: Selection,
  cluster: string,
  policies: PoliciesRead['policies'],
): readonly Finding[] {
  const names = new Set([...policies].flatMap(([one, { clusters }]) => (usesPolicy(selection, one) ? clusters : [])));
  if (names.size === 0 || names.has(cluster)) return [];
  const what = `no policy replication_clusters contains this name. They contain ${[...names].join(', ')}`;
  const remedy = 'give the cluster the same name in the configuration as in Pulsar';
  return [{ severity: 'advice', where: `cluster ${cluster}`, what, remedy }];
}

function usesPolicy({ topics, defaults }: Selection, namespace: string): boolean {
  return [...topics].some(
    ([entry, { directions = defaults.directions }]) =>
      directions === 'policy' && matches(namespaceOf(entry), namespace),
  );
}

async function namespacesOn(
  admin: PulsarAdmin,
  entries: readonly string[],
  fault: (what: string, failure: AdminFailure) => void,
): Promise<ReadonlySet<string>> {
  const wanted = new Set(entries.map(namespaceOf));
  const found = new Set([...wanted].filter((namespace) => !isPattern(namespace)));
  const patterns = [...wanted].filter(isPattern);
  const tenants = new Set(patterns.map((pattern) => pattern.split('/')[0] ?? ''));
  if ([...tenants].some(isPattern)) {
    const all = await admin.tenants();
    if (all.type === 'ok') for (const tenant of all.value) tenants.add(tenant);
    else fault('the tenants cannot be listed', all);
  }
  for (const tenant of tenants) {
    if (isPattern(tenant) || !patterns.some((pattern) => matches(pattern.split('/')[0] ?? '', tenant))) continue;
    const all = await admin.namespaces(tenant);
    if (all.type !== 'ok') fault(`the namespaces of tenant ${tenant} cannot be listed`, all);
    else for (const one of all.value) if (patterns.some((pattern) => matches(pattern, one))) found.add(one);
  }
  return found;
}
