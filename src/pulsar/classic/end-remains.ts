/** Reads what isthmus has left on a classic topic, for `end`. */
import type { ClassicTopicSettings } from '../../supervisor/core/selection/index.js';
import { activationOf, type ClassicSubscription, hasConsumers, latestOf } from './decide/index.js';
import type { FollowedTopic, ReplicatedTopics, Replication, ReplicatorStore } from './ports/index.js';
import type { StateOfCluster } from './sync/index.js';
import type { AuditRecord } from './verify/index.js';

/** A topic on one cluster that has answered. */
export interface ClassicRemains {
  readonly ports: ReplicatedTopics;
  readonly followed: FollowedTopic;
  readonly facts: Replication;
  /** Those of applications, and their mirrors. */
  readonly subscriptions: ReadonlyMap<string, ClassicSubscription>;
}

/** By name. */
export type Clusters = ReadonlyMap<string, ClassicRemains>;

/** A direction that has had a replicator, and has none now. The status reports that until the record is deleted. */
export interface RemovedReplicator {
  readonly from: string;
  readonly to: string;
  forget(): Promise<void>;
}

export interface ClassicEnding {
  readonly topic: string;
  readonly settings: ClassicTopicSettings;
  readonly lost: string | undefined;
  readonly isDryRun: boolean;
  /** False if a cluster is lost or has not answered. */
  readonly isComplete: boolean;
  /** True if no process runs, and the configuration has no work left. Nothing would watch a standby that stays. */
  isUninstalling(): Promise<boolean>;
  /** What the audit of a direction has found. Never rejects. */
  auditRecord(direction: { readonly from: string; readonly to: string }): Promise<AuditRecord>;
  stateOn(cluster: string): StateOfCluster;
  readonly removedReplicators: readonly RemovedReplicator[];
  isNamed(direction: { readonly from: string; readonly to: string }): boolean;
  confirm(question: string): Promise<boolean>;
}

/** Undefined if the cluster lacks the topic. */
export async function classicRemains(
  topic: string,
  ports: ReplicatedTopics,
  followed: FollowedTopic,
): Promise<ClassicRemains | undefined> {
  const facts = await ports.replication(topic);
  if (facts === undefined) return undefined;
  const all = [...((await followed.subscriptions()) ?? [])];
  const own = all.filter(
    ([name, statistics]) => roleOf(statistics) !== undefined || followed.isSelectable?.(name) !== false,
  );
  return { ports, followed, facts, subscriptions: new Map(own) };
}

/** `stores` has the records of each cluster that answers, and `destinations` names all clusters. */
export function removedReplicators(
  topic: string,
  clusters: Clusters,
  stores: ReadonlyMap<string, ReplicatorStore>,
  destinations: readonly string[],
): readonly RemovedReplicator[] {
  return [...stores].flatMap(([from, store]) =>
    destinations
      .filter((to) => store.wasSeen(topic, to) && clusters.get(from)?.facts.cursors.has(to) === false)
      .map((to) => ({ from, to, forget: () => store.note(topic, to, false) })),
  );
}

/** True if isthmus has left something on the topic, or may have. Version 0.4.0 stored no role with a mirror. */
export function hasRemains(clusters: Clusters): boolean {
  return [...clusters].some(
    ([cluster, { facts, subscriptions }]) =>
      facts.keepers.size > 0 ||
      [...subscriptions].some(([name, statistics]) => roleOf(statistics) ?? otherOf(clusters, cluster, name)),
  );
}

export function roleOf(statistics: ClassicSubscription | undefined) {
  return latestOf(Array.from(statistics?.values() ?? [], ({ role }) => role));
}

/** The cluster whose subscription the one on `cluster` follows, or may have followed. Undefined if that is the active one. */
export function otherOf(clusters: Clusters, cluster: string, name: string): string | undefined {
  const shownOn = (one: string) => clusters.get(one)?.subscriptions.get(name);
  const active = activationOf(Array.from(clusters.keys(), (one) => roleOf(shownOn(one))))?.active;
  const isLinked = (other: string) =>
    clusters.get(other)?.facts.cursors.has(cluster) || clusters.get(cluster)?.facts.cursors.has(other);
  if (active !== undefined)
    return active !== cluster && (roleOf(shownOn(cluster)) ?? isLinked(active)) ? active : undefined;
  if (hasConsumers(shownOn(cluster))) return undefined;
  return [...clusters.keys()].find((other) => other !== cluster && shownOn(other) !== undefined && isLinked(other));
}
