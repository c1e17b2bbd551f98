/** Lets the consumers of one subscription continue on another cluster, and says what they will get there. */

import { defaultCodecs, systemClock } from '../../../../platform/index.js';
import {
  declareLost,
  declareMirror,
  eachOnce,
  failOverSubscription,
  hasEarlyConsumers,
  loadRoles,
  type SwitchResult,
  switchSubscription,
  withAttempts,
} from '../../../../supervisor/runtime/index.js';
import { RANGES_SETTING } from '../../../adapter/admin/index.js';
import { subscriptionsOf } from '../../../adapter/cluster/index.js';
import { pulsarSubscriptions } from '../../../adapter/index.js';
import type { Direction } from '../../config/index.js';
import type { ConfiguredCluster } from '../../configured-cluster.js';
import { type Facts, NotApplicable } from '../../jobs.js';
import { plural } from '../../status/index.js';

export type TopicCluster = Pick<ConfiguredCluster, 'name' | 'admin' | 'client' | 'state'>;

/** The status reports a stall after the same time. A restart of a broker or the takeover by another process takes less. */
const STALLED_MS = 120_000;

interface CommandOptions {
  /** The name of the topic, `tenant/namespace/name`. */
  readonly topic: string;
  readonly subscription: string;
  readonly subscriptionPrefix: string;
  readonly to: TopicCluster;
  /** If true, the command only prints what it would do. */
  readonly isDryRun: boolean;
  readonly log: (text: string) => void;
  /** Prints why the command takes long; default `log`. */
  readonly progress?: (text: string) => void;
  /** Asks the operator. Without it, the answer is no. */
  readonly confirm?: (question: string) => Promise<boolean>;
}

export interface SwitchOptions extends CommandOptions {
  readonly from: TopicCluster;
  /** The clusters between which the topic may be replicated. */
  readonly clusters: readonly TopicCluster[];
  /** The directions of the topic. If the policies of the clusters decide them, they are found from the subscriptions. */
  readonly directions: readonly Direction[] | undefined;
  /** If true, `isthmus switch` proceeds even if consumers will miss some messages. */
  readonly isForced: boolean;
  /** True if only a pattern selects the subscription. */
  readonly isByPattern?: boolean;
  /** The setting `active`. */
  readonly active?: string | undefined;
}

/** Moves a subscription to another cluster. Unless forced, rejects without changes if consumers would miss messages. */
export async function switchConsumers(options: SwitchOptions): Promise<Facts> {
  const { subscription, isDryRun, isForced, log } = options;
  const [from, to] = [options.from.name, options.to.name];
  const clusters = new Map(options.clusters.map((cluster) => [cluster.name, portOf(cluster, options)]));
  const directions = options.directions ?? (await startedDirections(options));
  const doubt = doubtOf(options, from);
  const result = await switchSubscription({
    topic: { cluster: (name) => clusters.get(name), directions: () => directions },
    subscription,
    from,
    to,
    codecs: await defaultCodecs(),
    isDryRun,
    isForced,
    isByPattern: options.isByPattern,
    active: options.active,
    onWaiting: options.progress ?? log,
    stalledAfterMs: STALLED_MS,
    confirm: doubt.confirm,
  });
  const { withoutEvidence, isApplied, notDelivered } = result;
  if (
    notDelivered > 0 &&
    !isForced &&
    result.acknowledged + result.divided === 0 &&
    (await isMirrorOfDestination(options))
  ) {
    // Without an earlier `--lost`, a failback finds an idle subscription still active on `to`. Its mirror only lags.
    log(`${to} is the active cluster of ${subscription} of ${options.topic} already`);
    return { from, to, needsNoCommand: true };
  }
  if (withoutEvidence !== undefined && !isApplied && (notDelivered === 0 || isForced)) doubt.report(withoutEvidence);
  return { ...describeSwitch(result, { ...options, from, to }), ...(withoutEvidence && { withoutEvidence }) };
}

async function isMirrorOfDestination(options: CommandOptions & Pick<SwitchOptions, 'from'>): Promise<boolean> {
  const { from, to, subscription } = options;
  const { active, mirrors } = await loadRoles([portOf(from, options), portOf(to, options)], subscription);
  return active === to.name && mirrors.includes(from.name);
}

/** The question before messages are acknowledged without evidence, and the report if that has not happened. */
function doubtOf({ topic, subscription, to, isDryRun, log, confirm }: CommandOptions, from: string) {
  const text = (messages: number) =>
    `${plural(messages, 'message')} of ${subscription} of ${topic} would be acknowledged on ${to.name} without evidence that a consumer has processed them on ${from}`;
  return {
    confirm: async (messages: number) => (await confirm?.(`${text(messages)}. Continue?`)) === true,
    report(messages: number) {
      if (isDryRun) return log(`a switch would ask first: ${text(messages)}`);
      throw new Error(`${text(messages)}. Nothing was changed. If the application has run on ${from}, add --yes`);
    },
  };
}

/** For consumers that run on `to` already: makes `from` its mirror. Returns false if it is one, and in a dry run. */
export async function declareOnly(options: CommandOptions & Pick<SwitchOptions, 'from'>): Promise<boolean> {
  const { topic, subscription, isDryRun, log } = options;
  const from = portOf(options.from, options);
  const to = portOf(options.to, options);
  if (await isMirrorOfDestination(options)) return false;
  const entries = [...(await from.observe(subscription)).values()].reduce((sum, { backlog }) => sum + backlog, 0);
  const names = { topic, subscription, from: from.cluster, to: to.cluster };
  const mayLack = async () =>
    (await to.failoversFrom(from.cluster).load()).get(subscription)?.lackingUpToMs !== undefined;
  const isKept = await mayLack();
  const question = isKept
    ? keptBacklogQuestion(names)
    : `${from.cluster} would become the standby of ${to.cluster}, and up to ${entries} entries of ${subscription} of ${topic} would be acknowledged on ${from.cluster} without evidence that a consumer has processed them`;
  if (isDryRun) {
    log(`with --yes, ${question}`);
    return false;
  }
  if (!(await options.confirm?.(`${question}. Continue?`)))
    throw new Error(`nothing was changed. With --yes, ${question}`);
  // The question can have taken any time.
  if ((await from.consumers(subscription)) > 0)
    throw new Error(`applications consume ${subscription} on ${from.cluster}. Stop them first`);
  if (isKept || (await mayLack())) {
    await declareLost({ subscription, lost: from.cluster, to });
    log(keptBacklogText(names));
    return true;
  }
  await declareMirror({ subscription, active: to, mirror: from });
  log(`${subscription} of ${topic} on ${from.cluster} is now a mirror of ${to.cluster}`);
  return true;
}

/** The subscription that is switched, and the names of both clusters. */
export type Names = Readonly<Record<'topic' | 'subscription' | 'from' | 'to', string>>;

export function keptBacklogQuestion({ topic, subscription, from, to }: Names): string {
  return `${to} would become the active cluster of ${subscription} of ${topic}. ${from} would keep its backlog, because ${to} may lack a part of it`;
}

export function keptBacklogText({ topic, subscription, from, to }: Names): string {
  const kept = `${from} keeps its backlog, because ${to} may lack a part of it. Process it there, and then run resync`;
  return `${to} is now the active cluster of ${subscription} of ${topic}. ${kept}`;
}

type Described = Pick<SwitchOptions, 'topic' | 'subscription' | 'isDryRun' | 'isForced' | 'log'>;

/** Prints the result of a switch. Throws if the switch was refused. */
export function describeSwitch(
  { acknowledged, divided, remaining, unproven, notDelivered, unstoredRanges }: SwitchResult,
  { topic, subscription, from, to, isDryRun, isForced, log }: Described & Record<'from' | 'to', string>,
): Facts {
  const where = `${subscription} of ${topic}`;
  if (notDelivered > 0) {
    const lost = `${plural(notDelivered, 'message')} that ${where} has not acknowledged on ${from} will be missed on ${to}, because they are acknowledged or deleted there, or were never replicated`;
    if (!isForced) throw new Error(`${lost}. Nothing was changed. To continue without them, add --force`);
    log(lost);
  }
  const verb = isDryRun ? 'would be' : 'are';
  log(`${acknowledged} entries and parts of ${divided} batches ${verb} acknowledged for ${where} on ${to}`);
  log(`consumers on ${to} ${isDryRun ? 'would continue' : 'continue'} with ${remaining} messages`);
  if (unproven > 0)
    log(`up to ${unproven} of them may be repeats: nothing proves that they were acknowledged on ${from}`);
  if (unstoredRanges !== undefined) {
    const why = `the acknowledgements have ${plural(unstoredRanges, 'range')} more than the brokers of ${to} store (${RANGES_SETTING})`;
    log(`${why}. Their messages are redelivered if the topic is unloaded before the consumers have closed the gaps`);
  }
  const facts = { from, to, acknowledged, divided, remaining, repeats: unproven, notDelivered };
  return unstoredRanges === undefined ? facts : { ...facts, unstoredRanges };
}

/** The directions whose replicator has created its subscription. */
async function startedDirections({
  topic,
  clusters,
  subscriptionPrefix,
}: SwitchOptions): Promise<readonly Direction[]> {
  const directions: Direction[] = [];
  for (const { name: from, admin } of clusters) {
    const found = await admin.subscriptions(topic);
    if (found.type === 'notFound') continue;
    if (found.type !== 'ok') throw new Error(`${from}: ${found.reason}`);
    for (const { name: to } of clusters) {
      if (found.value.has(subscriptionsOf(subscriptionPrefix, from, to).subscription)) directions.push([from, to]);
    }
  }
  return directions;
}

interface LostOptions extends CommandOptions {
  readonly lost: string;
  /** The other clusters of the topic. */
  readonly others?: readonly string[];
  /** True if consumers are connected on `to`. They keep their position. */
  readonly isRunning?: boolean;
  /** Asks whether consumers that have come first are the application. Without it, the answer is no. */
  readonly confirmApplication?: () => Promise<boolean>;
}

/** Fails a subscription over from the cluster `lost`, which is not contacted. */
export async function replaceLost(options: LostOptions): Promise<Facts> {
  const { topic, subscription, lost, others = [], isDryRun, log } = options;
  const to = options.to.name;
  const port = portOf(options.to, options);
  const { active = lost } = others.length > 0 ? await loadRoles([port], subscription) : {};
  if (others.includes(active)) throw new NotApplicable(`the active cluster is ${active}, and not ${lost}`);
  const change = `${to} ${isDryRun ? 'would become' : 'is now'} the active cluster of ${subscription} of ${topic}`;
  const named = { subscription, lost, to: port };
  const onWaiting = eachOnce(options.progress ?? log);
  const patience = { clock: systemClock, signal: new AbortController().signal };
  const isInQuestion = await withAttempts(() => hasEarlyConsumers(named), patience, onWaiting);
  const loss = { ...named, isApplication: isInQuestion && (await options.confirmApplication?.()) };
  if (options.isRunning) {
    if (!isDryRun) await declareLost(loss);
    log(`${change}. It has consumers on ${to} already, and they keep their position`);
    return { from: lost, to };
  }
  const { lacking } =
    (await withAttempts(() => port.failoversFrom(lost).load(), patience, onWaiting)).get(subscription) ?? {};
  if (lacking !== undefined) await confirmSkip(options, lacking);
  const doubt = doubtOf(options, lost);
  const result = await failOverSubscription({
    ...loss,
    confirm: doubt.confirm,
    isDryRun,
    onWaiting,
  });
  if (result === undefined) {
    // This rejects if the subscription is missing. No role was stored then.
    await port.consumers(subscription);
    log(
      `${change}. It does not know what was acknowledged on ${lost}, so consumers get everything that is unacknowledged on ${to}`,
    );
    return { from: lost, to, repeats: null, isUnprepared: true };
  }
  if (result.unconfirmed !== undefined) doubt.report(result.unconfirmed);
  const at = new Date(result.atMs).toISOString();
  log(`${subscription} of ${topic} ${isDryRun ? 'would continue' : 'continues'} on ${to} with its state of ${at}`);
  if (!result.hasEvidence)
    log(`that state proves no acknowledgement, so consumers get everything that is unacknowledged on ${to}`);
  log(
    `up to ${plural(result.repeats, 'message')} will be redelivered, and so will those that were acknowledged on ${lost} after that time`,
  );
  return { from: lost, to, ...result };
}

/** A failover does not rewind the standby, and the lost cluster can no longer show which messages its consumers still needed. */
async function confirmSkip({ topic, subscription, lost, to, isDryRun, log, confirm }: LostOptions, entries: number) {
  const amount = `about ${entries} ${entries === 1 ? 'entry' : 'entries'}`;
  const skip = `${subscription} of ${topic} may skip ${amount} on ${to.name} that its backlog on ${lost} had, as after a rewind there, or if the mirror is new`;
  const remedy = `To get them, seek the subscription back on ${to.name} after this command, and before the consumers start`;
  if (isDryRun) return log(`a failover would ask first: ${skip}`);
  if (await confirm?.(`${skip}. ${remedy}. Continue?`)) return log(`${skip}. ${remedy}`);
  throw new Error(`${skip}. Nothing was changed. To continue, add --yes. ${remedy}`);
}

function portOf({ name: cluster, client, admin, state }: TopicCluster, { topic, subscriptionPrefix }: CommandOptions) {
  return pulsarSubscriptions({ cluster, client, admin, state, topic, subscriptionPrefix });
}
