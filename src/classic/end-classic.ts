/** Removes what the audit and the follower have left on a classic topic, as far as the settings no longer ask for it. */
import { type ClassicTopicSettings, coverOf } from '../core/selection/index.js';
import { activationOf, type ClassicSubscription, hasConsumers, latestOf, WatchedSubscription } from './decide/index.js';
import type { FollowedTopic, ReplicatedTopics, Replication } from './ports/index.js';
import { removeMirrors } from './sync/index.js';
import { directionOfKeeper } from './topics/index.js';

/** A topic on one cluster that has answered. */
export interface ClassicRemains {
  readonly ports: ReplicatedTopics;
  readonly followed: FollowedTopic;
  readonly facts: Replication;
  /** Those of applications, and their mirrors. */
  readonly subscriptions: ReadonlyMap<string, ClassicSubscription>;
}

export interface ClassicEnding {
  readonly topic: string;
  readonly settings: ClassicTopicSettings;
  readonly lost: string | undefined;
  readonly isDryRun: boolean;
  /** False if a cluster is lost or has not answered. */
  readonly isComplete: boolean;
  isNamed(direction: { readonly from: string; readonly to: string }): boolean;
  confirm(question: string): Promise<boolean>;
}

export type ClassicEndStep = { readonly from: string; readonly to: string; readonly cluster: string } & (
  | { readonly type: 'auditRemoved' | 'auditKept' }
  | { readonly type: 'mirrorRemoved' | 'roleRemoved'; readonly subscription: string }
  | { readonly type: 'mirrorKept'; readonly subscription: string; readonly reason: KeptReason }
);

/** `foreign`: nothing shows that isthmus has created the subscription. `named`: the setting `active` names its cluster. */
export type KeptReason = 'selected' | 'used' | 'named' | 'foreign' | 'activeMissing' | 'unconfirmed';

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

/** True if isthmus has left something on the topic, or may have. Version 0.4.0 stored no role with a mirror. */
export function hasRemains(clusters: ReadonlyMap<string, ClassicRemains>): boolean {
  return [...clusters].some(
    ([cluster, { facts, subscriptions }]) =>
      facts.keepers.size > 0 ||
      [...subscriptions].some(([name, statistics]) => roleOf(statistics) ?? otherOf(clusters, cluster, name)),
  );
}

function roleOf(statistics: ClassicSubscription | undefined) {
  return latestOf(Array.from(statistics?.values() ?? [], ({ role }) => role));
}

/** The cluster whose subscription the one on `cluster` follows, or may have followed. Undefined if that is the active one. */
function otherOf(clusters: ReadonlyMap<string, ClassicRemains>, cluster: string, name: string): string | undefined {
  const shownOn = (one: string) => clusters.get(one)?.subscriptions.get(name);
  const active = activationOf(Array.from(clusters.keys(), (one) => roleOf(shownOn(one))))?.active;
  const isLinked = (other: string) =>
    clusters.get(other)?.facts.cursors.has(cluster) || clusters.get(cluster)?.facts.cursors.has(other);
  if (active !== undefined)
    return active !== cluster && (roleOf(shownOn(cluster)) ?? isLinked(active)) ? active : undefined;
  if (hasConsumers(shownOn(cluster))) return undefined;
  return [...clusters.keys()].find((other) => other !== cluster && shownOn(other) !== undefined && isLinked(other));
}

/** Yields each step when it is done. */
export async function* endClassic(
  clusters: ReadonlyMap<string, ClassicRemains>,
  ending: ClassicEnding,
): AsyncGenerator<ClassicEndStep, void, undefined> {
  const { topic, settings, lost, isDryRun, isNamed } = ending;
  const kept = new Set<string>();
  // A running audit creates its subscriptions again for as long as the source has one, so those of the sources go first.
  for (const side of ['from', 'to'] as const) {
    for (const [cluster, { ports, facts }] of clusters) {
      for (const keeper of facts.keepers.keys()) {
        const direction = directionOfKeeper(cluster, keeper);
        if (direction?.[side] !== cluster || !isNamed(direction)) continue;
        const isSwitchedOff = clusters.get(direction.from)?.facts.cursors.has(direction.to) === false;
        if (settings.audit && !isSwitchedOff && direction.from !== lost && direction.to !== lost) {
          const key = JSON.stringify([direction.from, direction.to]);
          if (!kept.has(key)) yield { type: 'auditKept', cluster, ...direction };
          kept.add(key);
          continue;
        }
        if (!isDryRun) {
          // A repeated call finds the record only by this subscription.
          if (side === 'to') await ports.auditStore(topic, direction.from).save(undefined);
          await ports.release(topic, keeper, facts);
        }
        yield { type: 'auditRemoved', cluster, ...direction };
      }
    }
  }
  const names = new Set([...clusters.values()].flatMap(({ subscriptions }) => [...subscriptions.keys()]));
  for (const name of [...names].sort()) yield* endSubscription(clusters, name, ending);
}

async function* endSubscription(
  clusters: ReadonlyMap<string, ClassicRemains>,
  name: string,
  ending: ClassicEnding,
): AsyncGenerator<ClassicEndStep, void, undefined> {
  const isSelected = coverOf(ending.settings.subscriptions, name) === 'listed';
  const left = new Map([...clusters].filter(([, { subscriptions }]) => subscriptions.has(name)));
  // The roles belong together, and a later call needs them to know a mirror.
  let keepsRoles = isSelected || !ending.isComplete;
  for (const [cluster, { followed, subscriptions }] of [...left]) {
    const [from, statistics = new Map()] = [otherOf(clusters, cluster, name), subscriptions.get(name)];
    if (from === undefined) continue;
    const place = { from, to: cluster, cluster, subscription: name };
    keepsRoles ||= !ending.isNamed(place);
    if (!ending.isNamed(place)) continue;
    let reason: KeptReason | undefined;
    if (isSelected) reason = 'selected';
    // Without its active cluster, a mirror has the only backlog that is left.
    else if (!clusters.has(from)) reason = 'activeMissing';
    else if (roleOf(statistics)?.isCreated) reason = await removeMirror(followed, name, statistics, ending);
    else reason = 'foreign';
    if (reason === undefined) left.delete(cluster);
    keepsRoles ||= reason === 'unconfirmed' || reason === 'activeMissing';
    yield reason === undefined
      ? { type: 'mirrorRemoved', ...place }
      : { type: 'mirrorKept', reason: reasonToTell(reason, cluster, statistics, ending), ...place };
  }
  for (const [cluster, { followed, subscriptions }] of keepsRoles ? [] : left) {
    const from = roleOf(subscriptions.get(name))?.active;
    if (from === undefined) continue;
    if (!ending.isDryRun) await removeRole(followed, name);
    yield { type: 'roleRemoved', from, to: cluster, cluster, subscription: name };
  }
}

/** A role can be older than a failover or a move, so each sign of an application is reported first. */
function reasonToTell(
  reason: KeptReason,
  cluster: string,
  statistics: ClassicSubscription,
  { settings }: ClassicEnding,
): KeptReason {
  if (reason !== 'foreign' && reason !== 'activeMissing') return reason;
  const one = new WatchedSubscription(cluster);
  one.noteStatistics(statistics, 0);
  if (one.role?.stop !== undefined || one.facts().consumers !== 'none') return 'used';
  return settings.active === cluster ? 'named' : reason;
}

/** A write replaces all properties, so those of the application are read again just before it. */
async function removeRole(followed: FollowedTopic, name: string): Promise<void> {
  await followed.partitions();
  for (const [partition, { properties }] of (await followed.subscriptions())?.get(name) ?? [])
    await followed.store(name, partition, { role: undefined, marks: {}, properties });
}

/** Returns why the mirror stays. */
async function removeMirror(
  followed: FollowedTopic,
  name: string,
  statistics: ClassicSubscription,
  { topic, isDryRun, confirm }: ClassicEnding,
): Promise<'used' | 'unconfirmed' | undefined> {
  const removes = async (isDryRun: boolean) =>
    (await removeMirrors(followed, { isKept: (one) => one !== name, isDryRun })).length > 0;
  if (!(await removes(true))) return 'used';
  if (isDryRun) return undefined;
  // The counters that would show a consumer begin anew when a broker loads the topic, and that begins a ledger.
  const partitions = await followed.partitions();
  const isSure = [...statistics].every(
    ([id, { role }]) => role?.mirror?.newestLedger === partitions.get(id)?.newestLedger,
  );
  const question = `${followed.cluster} no longer shows whether consumers have used ${name} of ${topic}. Remove that subscription and its backlog?`;
  if (!isSure && !(await confirm(question))) return 'unconfirmed';
  return (await removes(false)) ? undefined : 'used';
}
