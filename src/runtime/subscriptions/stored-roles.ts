/** Reads and writes the copies of a subscription's roles. A cluster of a host may store none. */
import {
  CLUSTER_ROLES,
  type ClusterRoles,
  declareRoles,
  joinRoles,
  NO_ROLES,
  type RolesOfTransfer,
} from '../../core/subscriptions/index.js';
import { systemClock } from '../../platform/index.js';
import type { Clock, SubscriptionCluster } from '../../ports/index.js';

export async function loadRoles(clusters: readonly SubscriptionCluster[], subscription: string): Promise<ClusterRoles> {
  const copies = await Promise.all(clusters.map(({ roles }) => roles?.load(subscription)));
  return copies.map((copy) => (copy === undefined ? NO_ROLES : CLUSTER_ROLES.parse(copy))).reduce(joinRoles);
}

export function isSameRoles(a: ClusterRoles, b: ClusterRoles): boolean {
  return JSON.stringify(CLUSTER_ROLES.format(a)) === JSON.stringify(CLUSTER_ROLES.format(b));
}

/** Reads the copy again first, because a switch may have replaced it. */
export async function storeRoles(cluster: SubscriptionCluster, subscription: string, roles: ClusterRoles) {
  const joined = joinRoles(roles, await loadRoles([cluster], subscription));
  await cluster.roles?.write(subscription, CLUSTER_ROLES.format(joined));
}

/** Stores on `clusters` that the first of them is the active one, and that `standby` is its mirror. */
export async function declareMirror(
  clusters: readonly [SubscriptionCluster, ...SubscriptionCluster[]],
  subscription: string,
  standby: string,
  clock: Clock = systemClock,
): Promise<void> {
  const before = await loadRoles(clusters, subscription);
  const roles = declareRoles(before, clusters[0].cluster, [standby], clock.timeOfDay?.() ?? clock.now());
  for (const cluster of clusters) await cluster.roles?.write(subscription, CLUSTER_ROLES.format(roles));
}

/** A host without roles promises that `observe` and its backlog show only what may be carried. */
export async function sideOf(side: SubscriptionCluster, name: string): Promise<RolesOfTransfer['to']> {
  const { cluster, roles } = side;
  return { cluster, ...((await roles?.provenance(name)) ?? { isProcessed: true, isRewound: false }) };
}
