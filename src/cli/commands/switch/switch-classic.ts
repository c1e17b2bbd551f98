/** `switch` for the classic topics that Pulsar's own replicator copies. It needs neither `run` nor the state of isthmus. */
import { storedRanges } from '../../../adapters/pulsar/admin/index.js';
import { type ClassicSubscription, hasConsumers } from '../../../classic/decide/index.js';
import {
  declareStandby,
  LACKS_POSITIONS,
  replaceLostCluster,
  switchClassic as switchSubscription,
} from '../../../classic/sync/index.js';
import { classicNames } from '../../../classic/topics/index.js';
import { isUnrelatedTopic } from '../../../classic/verify/index.js';
import { classicSettingsFor } from '../../../core/selection/index.js';
import { orUndefined, RETRY, retry, sharedAbortController, systemClock } from '../../../platform/index.js';
import type { Call } from '../../arguments.js';
import type { Cluster } from '../../cluster.js';
import { type Config, isPattern, matches, namespaceOf } from '../../config/index.js';
import { type Job, NotApplicable, type Report } from '../../jobs.js';
import { plural } from '../../status/index.js';
import { namedAmong, namesPattern } from '../../targets.js';
import { describeSwitch } from './switch.js';

export interface ClassicMove {
  readonly call: Call;
  readonly config: Config;
  readonly clusters: ReadonlyMap<string, Cluster>;
  readonly source: Cluster;
  readonly destination: Cluster;
  /** False if the user has named one subscription of one topic. */
  readonly isMany: boolean;
}

/** The classic topics of a cluster that a call names. An entry of `topics` or `moves` needs one of `classicTopics` too. */
export async function classicTargets(call: Call, config: Config, cluster: Cluster) {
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

/** Without a name in the call or in the configuration, the dry run of a switch takes all subscriptions. */
export async function classicSubscriptions(move: ClassicMove, topic: string): Promise<readonly string[]> {
  const { command, subscription, lost } = move.call;
  const isDryRun = move.call['dry-run'] && command === 'switch';
  const listed = classicSettingsFor(move.config.classicTopics ?? new Map(), topic)?.subscriptions ?? [];
  const names = subscription === undefined ? listed : [subscription];
  if (!move.isMany || (names.length === 0 && !isDryRun) || (names.length > 0 && lost !== undefined)) return names;
  const cluster = lost === undefined ? move.source : move.destination;
  // Statistics would load a topic without subscriptions, and the broker would then delete it.
  const listing = cluster.classicTopics
    .storedCursors(topic)
    .then((cursors) => (cursors ? cluster.followedTopic(topic).subscriptions() : undefined));
  // With names, each switch tries again and reports its own failure.
  const all = await (names.length === 0 ? listing : listing.catch(() => new Map(names.map((name) => [name, {}]))));
  const isOwn = (name: string) => name.startsWith(`${move.config.subscriptionPrefix}.`);
  if (names.length > 0) return names.filter((name) => all?.has(name) || isDeclared(move, topic, name)).sort();
  return [...(all?.keys() ?? [])].filter((name) => !isOwn(name)).sort();
}

/** The subscriptions of a pattern need not exist on each of its topics. Those of a topic's own entry must. */
function isDeclared({ config }: ClassicMove, topic: string, subscription: string): boolean {
  return config.classicTopics?.get(topic)?.subscriptions?.includes(subscription) === true;
}

export function commandOptions(move: ClassicMove, topic: string, subscription: string, report: Report) {
  const { source, destination, clusters, config } = move;
  const others = [...clusters.values()].filter((one) => one !== source && one !== destination);
  return {
    from: source.followedTopic(topic),
    to: destination.followedTopic(topic),
    others: others.map((one) => one.followedTopic(topic)),
    subscription,
    isDryRun: report.isDryRun,
    active: classicSettingsFor(config.classicTopics ?? new Map(), topic)?.active,
    ...{ onWaiting: report.progress, clock: systemClock, signal: sharedAbortController().signal },
  };
}

export function switchClassic(
  move: ClassicMove,
  topic: string,
  subscription: string,
  report: Report,
): ReturnType<Job['run']> {
  return switchOne(move, topic, subscription, report).catch((error: unknown) => {
    // Otherwise the total of a dry run would say that a failover misses nothing.
    if (report.isDryRun && !(error instanceof NotApplicable)) report.add({ missing: null });
    throw error;
  });
}

async function switchOne(
  move: ClassicMove,
  topic: string,
  subscription: string,
  report: Report,
): ReturnType<Job['run']> {
  const { call, source, destination, isMany } = move;
  const { isDryRun, log } = report;
  const [from, to] = [source.followedTopic(topic), destination.followedTopic(topic)];
  const where = `${subscription} of ${topic}`;
  const subscriptionsOn = (one: typeof to) => retry(() => one.subscriptions(), RETRY.moment);
  const all = await subscriptionsOn(to);
  const there = all?.get(subscription);
  if (call.lost !== undefined) {
    // Only the lost cluster knows which topics of a pattern had the subscription.
    if (there === undefined && namesPattern(call) && !isDeclared(move, topic, subscription))
      throw new NotApplicable(`not on ${to.cluster}. If ${from.cluster} had it, create it at the earliest position`);
    if (there === undefined)
      throw new Error(`${to.cluster} does not have ${where}. Create it there at the earliest position`);
    if (
      await replaceLostCluster({ ...commandOptions(move, topic, subscription, report), confirm: async () => false })
    ) {
      const role = `${to.cluster} ${isDryRun ? 'would become' : 'is now'} the active cluster of ${where}`;
      log(`${role}. It was no mirror, so its consumers get all that is unacknowledged there`);
      report.add({ from: from.cluster, to: to.cluster, needsNoCommand: false });
      return 'done';
    }
    log(`${where} needs no command: its consumers continue on ${to.cluster} from the position that it has there`);
    report.add({ from: from.cluster, to: to.cluster, needsNoCommand: true });
    return 'unchanged';
  }
  if (all === undefined || (namesPattern(call) && !hasRole(there))) {
    // After a failure, the switch itself tries again and reports it.
    const reason = await orUndefined(() => whyUnrelated(move, topic, subscription));
    if (reason !== undefined) throw new NotApplicable(reason);
  }
  if (all === undefined) return refuseAbsent(move, topic);
  const settings = await destination.admin.brokerConfiguration();
  const given = {
    ...commandOptions(move, topic, subscription, report),
    isForced: call.force,
    storedRanges: storedRanges(settings.type === 'ok' ? settings.value : undefined),
  };
  const doubt = (messages: number, on: string, other: string) =>
    `${plural(messages, 'message')} of ${where} would be acknowledged on ${on} without evidence that a consumer has processed them on ${other}`;
  if (hasConsumers(there) && !hasConsumers((await subscriptionsOn(from))?.get(subscription))) {
    let question: string | undefined;
    const confirm = async (messages: number) => {
      question = `${from.cluster} would become the standby of ${to.cluster}, and ${doubt(messages, from.cluster, to.cluster)}`;
      return !isDryRun && report.confirm(`${question}. Continue?`);
    };
    const messages = await declareStandby({ ...given, confirm });
    if (messages !== undefined) {
      log(
        `${where} on ${from.cluster} is now a mirror of ${to.cluster}. That has acknowledged ${plural(messages, 'message')} there`,
      );
      report.add({ from: from.cluster, to: to.cluster, settled: messages });
      return 'done';
    }
    if (question !== undefined) log(`with --yes, ${question}`);
    if (isMany) log(`${where} has consumers on ${to.cluster} already, and stays as it is`);
    if (isMany) return 'unchanged';
  }
  const confirm = (messages: number) => report.confirm(`${doubt(messages, to.cluster, from.cluster)}. Continue?`);
  const { failover, lost, lacksPositions, withoutEvidence, ...result } = await switchSubscription({
    ...given,
    confirm,
  });
  const doubted = doubt(withoutEvidence, to.cluster, from.cluster);
  if (!isDryRun && !result.isApplied && (result.notDelivered === 0 || call.force))
    throw new Error(`${doubted}. Nothing was changed. If the application has run on ${from.cluster}, add --yes`);
  if (lacksPositions) log(`${where}: ${LACKS_POSITIONS}. They are redelivered, or count as missing`);
  if (isDryRun) {
    const { missing, repeated, skipped } = failover;
    const counts = `miss ${plural(missing, 'message')}, repeat ${plural(repeated, 'message')} and skip ${plural(skipped, 'message')}`;
    log(`if ${from.cluster} was lost now, ${where} would ${counts} on ${to.cluster}`);
    if (lost > 0 && !call.force)
      log(`a switch would not succeed now: ${plural(lost, 'message')} would be missed on ${to.cluster}`);
    if (withoutEvidence > 0) log(`a switch would ask first: ${doubted}`);
    if (there === undefined)
      log(`${to.cluster} lacks ${where}. Consumers that create it at the latest position skip all messages there`);
  }
  const isBrief = isDryRun && !call.force;
  const options = {
    topic,
    subscription,
    from: from.cluster,
    to: to.cluster,
    isDryRun,
    isForced: call.force || isDryRun,
  };
  const facts = { ...describeSwitch(result, { ...options, log: isBrief ? () => undefined : log }), withoutEvidence };
  report.add(isDryRun ? { ...facts, failover, ...failover, lost, lacksSubscription: there === undefined } : facts);
  if (isBrief && lacksPositions) return 'cannotTell';
  if (isBrief && lost > 0) return 'different';
  const isSafe = isDryRun && there !== undefined && result.acknowledged + result.notDelivered + failover.repeated === 0;
  return isSafe ? 'unchanged' : 'done';
}

/** Copies and cursors have the names that Pulsar gives the clusters. Under others, all messages would seem to be missing. */
export async function wrongNames({ source, destination }: ClassicMove): Promise<readonly string[]> {
  const lists = await Promise.all(
    [source, destination].map(async (one) => (await one.classicTopics.brokers()).clusters),
  );
  if (lists.includes(undefined)) return [];
  const known = [...new Set(lists.flat())];
  return [source.name, destination.name]
    .filter((name) => !known.includes(name))
    .map((name) => `the brokers of ${name} know only the clusters ${known.join(', ')}: give it its name in Pulsar`);
}

/** The clusters to which the source has a replicator. */
async function receiversOf({ source }: ClassicMove, topic: string): Promise<readonly string[]> {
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
function hasRole(subscription: ClassicSubscription | undefined): boolean {
  return [...(subscription?.values() ?? [])].some(({ role }) => role !== undefined);
}

async function refuseAbsent(move: ClassicMove, topic: string): Promise<never> {
  const { source, destination } = move;
  const receivers = await receiversOf(move, topic);
  const remedy = receivers.includes(destination.name) ? 'Create it there' : `${source.name} has no replicator to it`;
  throw new Error(
    `${destination.name} does not have the topic, so consumers would miss their whole backlog. ${remedy}`,
  );
}
