/** Reads and writes the copies of a subscription's roles. A cluster of a host may store none. */

import { systemClock, timeOfDay } from '../../../platform/index.js';
import {
  CLUSTER_ROLES,
  type ClusterRoles,
  type ConsumerReport,
  declareFailover,
  declareRoles,
  haveConsumersComeFirst,
  joinRoles,
  mayLack,
  NO_ROLES,
  withoutCopy,
} from '../../core/subscriptions/index.js';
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
  const stored = await loadRoles([cluster], subscription);
  const joined = joinRoles(roles, stored);
  if (!isSameRoles(joined, stored)) await writeRoles(cluster, subscription, joined);
}

async function writeRoles(cluster: SubscriptionCluster, subscription: string, roles: ClusterRoles): Promise<void> {
  await cluster.roles?.write(subscription, CLUSTER_ROLES.format(roles));
}

/** Stores that isthmus has created the subscription on a cluster, so that it can become a mirror without a command. */
export function noteCreated(cluster: SubscriptionCluster, subscription: string): Promise<void> {
  return storeRoles(cluster, subscription, { ...NO_ROLES, created: [cluster.cluster] });
}

/** Like `noteCreated`, for a subscription that a new topic has got from its source. */
export async function noteCopied(cluster: SubscriptionCluster, subscription: string): Promise<void> {
  const stored = await loadRoles([cluster], subscription);
  const note = { ...NO_ROLES, created: [cluster.cluster], copied: [cluster.cluster] };
  // Without an active cluster, the stored roles only describe the consumers of a deleted topic.
  const roles = stored.active === undefined ? note : joinRoles(stored, note);
  await writeRoles(cluster, subscription, roles);
}

/** Call this when a copied subscription is deleted, because a later one of that name can belong to an application. */
export async function forgetCopy(cluster: SubscriptionCluster, subscription: string): Promise<void> {
  const roles = withoutCopy(await loadRoles([cluster], subscription), cluster.cluster);
  await writeRoles(cluster, subscription, roles);
}

interface Declaration {
  readonly subscription: string;
  readonly active: SubscriptionCluster;
  readonly mirror: SubscriptionCluster;
  /** If true, nothing is written on the active cluster. A follower copies the roles there. */
  readonly sparesActive?: boolean;
  readonly clock?: Clock | undefined;
}

/** Stores the roles that a command has named. */
export async function declareMirror(declaration: Declaration): Promise<void> {
  const { subscription, active, mirror, sparesActive = false, clock = systemClock } = declaration;
  const clusters = [active, mirror];
  const baseline = mirror.roles?.remembersConsumers ? await mirror.roles.lastAcknowledgement(subscription) : undefined;
  const before = await loadRoles(clusters, subscription);
  const named = { active: active.cluster, mirror: mirror.cluster, baseline };
  const roles = declareRoles(before, named, timeOfDay(clock));
  for (const cluster of clusters.slice(sparesActive ? 1 : 0)) await writeRoles(cluster, subscription, roles);
}

interface Loss {
  readonly subscription: string;
  readonly lost: string;
  readonly to: SubscriptionCluster;
  /** See `declareFailover`. */
  readonly isApplication?: boolean | undefined;
  readonly clock?: Clock | undefined;
}

async function readStandby({ subscription, to }: Loss) {
  const roles = await loadRoles([to], subscription);
  return { roles, report: await readConsumerReport(to, subscription, { isConnected: false, hadConsumers: false }) };
}

/** True if `to` was a mirror of the lost cluster until its own consumers came, during this outage. */
export async function hasEarlyConsumers(loss: Loss): Promise<boolean> {
  const { roles, report } = await readStandby(loss);
  return haveConsumersComeFirst(roles, loss.lost, report);
}

/** Stores that `to` is active in place of a lost cluster. Consumers may run there. */
export async function declareLost(loss: Loss): Promise<void> {
  const { subscription, lost, to, isApplication = false, clock = systemClock } = loss;
  const { roles, report } = await readStandby(loss);
  const isIncomplete = mayLack((await to.failoversFrom(lost).load()).get(subscription));
  const declared = declareFailover(roles, { lost, isApplication, isIncomplete }, report, timeOfDay(clock));
  await writeRoles(to, subscription, declared);
}

/** A host without roles promises that `observe` and its backlog show only what may be carried. */
export async function readConsumerReport(
  { cluster, roles }: SubscriptionCluster,
  subscription: string,
  known: Pick<ConsumerReport, 'isConnected' | 'hadConsumers'> & Partial<Pick<ConsumerReport, 'lastAcknowledgement'>>,
): Promise<ConsumerReport> {
  return {
    cluster,
    ...known,
    ...((await roles?.provenance(subscription)) ?? { isProcessed: true, isRewound: false }),
    lastAcknowledgement: known.lastAcknowledgement ?? (await roles?.lastAcknowledgement(subscription)) ?? 0,
    remembersConsumers: roles?.remembersConsumers ?? false,
  };
}

/** Returns what ends a command that has locked the subscription. Otherwise its lock would later count as a trace of consumers. */
export async function traceOf({ roles }: SubscriptionCluster, subscription: string) {
  const hadConsumers = (await roles?.hadConsumers(subscription)) ?? false;
  return { hadConsumers, hideLock: async () => void (hadConsumers || (await roles?.touch?.(subscription))) };
}
