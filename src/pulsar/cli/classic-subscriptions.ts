import { orUndefined, sharedAbortController, systemClock } from '../../platform/index.js';
import {
  classicSettingsFor,
  coverOf,
  listedSubscriptions,
  subscriptionsFor,
} from '../../supervisor/core/selection/index.js';
import type { ClassicSubscription } from '../classic/decide/index.js';
import { classicNames } from '../classic/topics/index.js';
import { isUnrelatedTopic } from '../classic/verify/index.js';
import type { Call } from './arguments.js';
import { type Config, isPattern, matches, namespaceOf } from './config/index.js';
import type { ConfiguredCluster } from './configured-cluster.js';
import type { Report } from './jobs.js';
import { namedAmong, namesPattern } from './targets.js';

export interface ClassicMove {
  readonly call: Call;
  readonly config: Config;
  readonly clusters: ReadonlyMap<string, ConfiguredCluster>;
  readonly source: ConfiguredCluster;
  readonly destination: ConfiguredCluster;
  /** False if the user has named one subscription of one topic. */
  readonly isMany: boolean;
}

/** The classic topics of a cluster that a call names. An entry of `topics` or `moves` needs one of `classicTopics` too. */
export async function classicTargets(call: Call, config: Config, cluster: ConfiguredCluster) {
  const entries = config.classicTopics ?? new Map();
  const others = [...config.topics.keys(), ...(config.moves?.keys() ?? [])];
  const isClassic = (topic: string) =>
    classicSettingsFor(entries, topic) !== undefined || !others.some((entry) => matches(entry, topic));
  const name = call.topic ?? '';
  const isWide = call.all || isPattern(namespaceOf(name));
  const isPossible = /^[^/]+\/[^/]+\/[^/]+$/.test(name) && (isClassic(name) || (isPattern(name) && entries.size > 0));
  const namespaces = isWide ? [...entries.keys()].map(namespaceOf) : isPossible ? [namespaceOf(name)] : [];
  const patterns = namespaces.map((namespace) => `${namespace}/*`);
  const { topics, failures } = await classicNames(new Map([[cluster.name, cluster.classicTopics]]), patterns);
  const isWanted = (topic: string) => (isWide ? classicSettingsFor(entries, topic) !== undefined : isClassic(topic));
  const isExpected = entries.size > 0 || config.topics.size === 0;
  return {
    topics: namedAmong(call, topics.filter(isWanted)),
    leftOut: isExpected
      ? Array.from(failures, ([, why]) => `the classic topics of ${cluster.name} cannot be listed: ${why}`)
      : [],
  };
}

/** The subscriptions of a pattern need not exist on each of its topics. Those of a topic's own entry must. */
export function isDeclared({ config }: ClassicMove, topic: string, subscription: string): boolean {
  return listedSubscriptions(config.classicTopics?.get(topic)?.subscriptions).includes(subscription);
}

/** True if only a pattern of the settings has selected the subscription for this call. */
export function isByPattern(
  { call, config }: ClassicMove,
  topic: string,
  subscription: string,
  isClassic: boolean,
): boolean {
  const entries = subscriptionsFor(config, topic, isClassic);
  return (
    call.subscription === undefined && coverOf(entries, subscription) === 'listed' && !entries?.includes(subscription)
  );
}

export function commandOptions(move: ClassicMove, topic: string, subscription: string, report: Report) {
  const { source, destination, clusters, config } = move;
  const others = [...clusters.values()].filter((one) => one !== source && one !== destination);
  return {
    from: source.followedTopic(topic),
    to: destination.followedTopic(topic),
    others: others.map((one) => one.followedTopic(topic)),
    subscription,
    isByPattern: isByPattern(move, topic, subscription, true),
    isDryRun: report.isDryRun,
    active: classicSettingsFor(config.classicTopics ?? new Map(), topic)?.active,
    ...{ onWaiting: report.progress, clock: systemClock, signal: sharedAbortController().signal },
  };
}

/** Copies and cursors have the names that Pulsar gives the clusters. Under others, all messages would seem to be missing. */
export async function wrongNames({ source, destination }: ClassicMove): Promise<readonly string[]> {
  // Without the lists, a wrong name still fails the command, which then finds no replicator.
  const lists = await Promise.all(
    [source, destination].map(async (one) => (await orUndefined(() => one.classicTopics.brokers()))?.clusters),
  );
  if (lists.includes(undefined)) return [];
  const known = [...new Set(lists.flat())];
  return [source.name, destination.name]
    .filter((name) => !known.includes(name))
    .map((name) => `the brokers of ${name} know only the clusters ${known.join(', ')}: give it its name in Pulsar`);
}

/** The clusters to which the source has a replicator. */
export async function receiversOf({ source }: ClassicMove, topic: string): Promise<readonly string[]> {
  return [...((await source.classicTopics.replication(topic))?.cursors.keys() ?? [])].sort();
}

/** Says why a switch does not apply to a topic that is local, or belongs to other clusters of the configuration. */
export async function whyUnrelated(
  move: ClassicMove,
  topic: string,
  subscription: string,
): Promise<string | undefined> {
  const { call, clusters, source, destination } = move;
  const pair = new Map([source, destination].map(({ name, classicTopics }) => [name, classicTopics]));
  const receivers = await receiversOf(move, topic);
  if (receivers.some((name) => pair.has(name) || !clusters.has(name))) return undefined;
  if (receivers.length === 0) {
    if (!namesPattern(call) || isDeclared(move, topic, subscription)) return undefined;
    if (hasRole((await source.followedTopic(topic).subscriptions())?.get(subscription))) return undefined;
  }
  const reading = { clock: systemClock, signal: sharedAbortController().signal };
  if (!(await isUnrelatedTopic(pair, topic, reading))) return undefined;
  return receivers.length > 0
    ? `replicated only to ${receivers.join(', ')}`
    : `not replicated by Pulsar, so consumers stay on ${source.name}`;
}

/** Syncing and a switch store roles only while Pulsar replicates the topic. */
export function hasRole(subscription: ClassicSubscription | undefined): boolean {
  return [...(subscription?.values() ?? [])].some(({ role }) => role !== undefined);
}
