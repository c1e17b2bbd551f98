/** `switch` for the classic topics that Pulsar's own replicator copies. It needs neither `run` nor the state of isthmus. */
import { storedRanges } from '../../../adapters/pulsar/admin/index.js';
import { hasConsumers, isReplicatedByPulsar } from '../../../classic/decide/index.js';
import {
  declareStandby,
  LACKS_POSITIONS,
  replaceLostCluster,
  switchClassic as switchSubscription,
} from '../../../classic/sync/index.js';
import { coverOf, subscriptionsFor } from '../../../core/selection/index.js';
import { replicatedSubscriptionText } from '../../../core/subscriptions/index.js';
import { orUndefined, RETRY, retry } from '../../../platform/index.js';
import {
  type ClassicMove,
  commandOptions,
  hasRole,
  isDeclared,
  receiversOf,
  whyUnrelated,
} from '../../classic-subscriptions.js';
import { type Job, NotApplicable, type Report } from '../../jobs.js';
import { plural } from '../../status/index.js';
import { namesPattern } from '../../targets.js';
import { areApplication } from './early-consumers.js';
import { describeSwitch } from './switch.js';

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
    return failOver(move, topic, subscription, report);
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
    if (question !== undefined && !isDryRun) throw new Error(`nothing was changed. With --yes, ${question}`);
    if (question !== undefined) log(`with --yes, ${question}`);
    if (isMany) log(`${where} has consumers on ${to.cluster} already, and stays as it is`);
    if (isMany) return 'unchanged';
  }
  const confirm = (messages: number) => report.confirm(`${doubt(messages, to.cluster, from.cluster)}. Continue?`);
  const {
    failover: compared,
    lost,
    lacksPositions,
    withoutEvidence,
    ...result
  } = await switchSubscription({
    ...given,
    confirm,
  });
  // By default, a consumer creates a missing subscription at the latest position.
  const unsubscribed = there === undefined ? Math.max(0, result.remaining - result.unproven) : 0;
  const failover = { ...compared, skipped: compared.skipped + unsubscribed };
  const warning = isDryRun ? await drillWarningOf(move, topic, subscription) : undefined;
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
    if (warning !== undefined) log(warning);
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
  report.add(
    isDryRun
      ? {
          ...facts,
          failover,
          ...failover,
          lost,
          lacksSubscription: there === undefined,
          ...(warning && { isReplicatedByPulsar: true }),
        }
      : facts,
  );
  if (isBrief && lacksPositions) return 'cannotTell';
  if (isBrief && (lost > 0 || there === undefined)) return 'different';
  const isSafe = isDryRun && there !== undefined && result.acknowledged + result.notDelivered + failover.repeated === 0;
  return isSafe ? 'unchanged' : 'done';
}

async function failOver(
  move: ClassicMove,
  topic: string,
  subscription: string,
  report: Report,
): ReturnType<Job['run']> {
  const from = move.source.name;
  const to = move.destination.name;
  const confirm = () => areApplication(move, `${subscription} of ${topic}`, report);
  const result = await replaceLostCluster({ ...commandOptions(move, topic, subscription, report), confirm });
  if (result.type === 'elsewhere') throw new NotApplicable(`the active cluster is ${result.active}, and not ${from}`);
  const role = `the active cluster of ${subscription} of ${topic}`;
  const change = `${to} ${report.isDryRun ? 'would become' : 'is now'} ${role}`;
  const lines = {
    wasActive: `${to} is ${role} already`,
    wasMirror: `${change}, and ${from} returns as its mirror`,
    wasNoMirror: `${change}. It was no mirror, so its consumers get all that is unacknowledged there, and ${from} returns as stopped`,
  };
  report.log(lines[result.type]);
  report.add({ from, to, needsNoCommand: result.type === 'wasActive', wasNoMirror: result.type === 'wasNoMirror' });
  return result.type === 'wasActive' ? 'unchanged' : 'done';
}

/** Warns of a drill under the name of a synced subscription that Pulsar replicates too. Undefined for any other. */
async function drillWarningOf(
  { config, source, destination }: ClassicMove,
  topic: string,
  subscription: string,
): Promise<string | undefined> {
  if (coverOf(subscriptionsFor(config, topic, true), subscription) !== 'listed') return undefined;
  for (const cluster of [source, destination]) {
    const all = await retry(() => cluster.followedTopic(topic).subscriptions(), RETRY.moment);
    if (isReplicatedByPulsar(all?.get(subscription))) return replicatedSubscriptionText(subscription).cause;
  }
  return undefined;
}

async function refuseAbsent(move: ClassicMove, topic: string): Promise<never> {
  const { source, destination } = move;
  const receivers = await receiversOf(move, topic);
  const remedy = receivers.includes(destination.name) ? 'Create it there' : `${source.name} has no replicator to it`;
  throw new Error(
    `${destination.name} does not have the topic, so consumers would miss their whole backlog. ${remedy}`,
  );
}
