/** `switch` for the classic topics that Pulsar's own replicator copies. It needs neither `run` nor the state of isthmus. */

import { orUndefined, RETRY, retry } from '../../../../platform/index.js';
import { coverOf, subscriptionsFor } from '../../../../supervisor/core/selection/index.js';
import { replicatedSubscriptionText } from '../../../../supervisor/core/subscriptions/index.js';
import { storedRanges } from '../../../adapter/admin/index.js';
import { hasConsumers, isReplicatedByPulsar } from '../../../classic/decide/index.js';
import {
  declareStandby,
  LACKS_POSITIONS,
  replaceLostCluster,
  switchClassic as switchSubscription,
} from '../../../classic/sync/index.js';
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
import { describeSwitch, keptBacklogQuestion, keptBacklogText, type Names } from './switch.js';
import { forecastFailover, isUnconfirmed, judgeDryRun, type SwitchFacts } from './switch-classic-verdicts.js';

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
  const { call, source, destination } = move;
  const [from, to] = [source.followedTopic(topic), destination.followedTopic(topic)];
  const names = { topic, subscription, from: from.cluster, to: to.cluster };
  const subscriptionsOn = (one: typeof to) => retry(() => one.subscriptions(), RETRY.moment);
  const all = await subscriptionsOn(to);
  const there = all?.get(subscription);
  if (call.lost !== undefined) {
    if (there === undefined) refuseFailover(move, names);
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
  if (hasConsumers(there) && !hasConsumers((await subscriptionsOn(from))?.get(subscription))) {
    if (await offerStandby(given, names, report)) return 'done';
    if (move.isMany) {
      report.log(`${subscription} of ${topic} has consumers on ${to.cluster} already, and stays as it is`);
      return 'unchanged';
    }
  }
  const confirm = (messages: number) => report.confirm(`${doubtText(messages, names)}. Continue?`);
  const result = await switchSubscription({ ...given, confirm });
  const facts = { result, isDryRun: report.isDryRun, isForced: call.force, lacksSubscription: there === undefined };
  if (!report.isDryRun) {
    reportSwitch(facts, names, report);
    return 'done';
  }
  reportDryRun(facts, names, await drillWarningOf(move, topic, subscription), report);
  return judgeDryRun(facts);
}

function doubtText(messages: number, { topic, subscription, from, to }: Names): string {
  return `${plural(messages, 'message')} of ${subscription} of ${topic} would be acknowledged on ${to} without evidence that a consumer has processed them on ${from}`;
}

/** For consumers that run on the destination already. Returns true if the source has become their standby. */
async function offerStandby(given: ReturnType<typeof commandOptions>, names: Names, report: Report): Promise<boolean> {
  const { topic, subscription, from, to } = names;
  const { isDryRun, log } = report;
  let question: string | undefined;
  const confirm = async (messages: number, isKept?: boolean) => {
    question = isKept
      ? keptBacklogQuestion(names)
      : `${from} would become the standby of ${to}, and ${doubtText(messages, { ...names, from: to, to: from })}`;
    return !isDryRun && report.confirm(`${question}. Continue?`);
  };
  const messages = await declareStandby({ ...given, confirm });
  if (messages === 'kept') {
    log(keptBacklogText(names));
    report.add({ from, to, settled: 0 });
    return true;
  }
  if (messages !== undefined) {
    log(
      `${subscription} of ${topic} on ${from} is now a mirror of ${to}. That has acknowledged ${plural(messages, 'message')} there`,
    );
    report.add({ from, to, settled: messages });
    return true;
  }
  if (question !== undefined && !isDryRun) throw new Error(`nothing was changed. With --yes, ${question}`);
  if (question !== undefined) log(`with --yes, ${question}`);
  return false;
}

/** Throws if the switch was not applied. */
function reportSwitch(facts: SwitchFacts, names: Names, report: Report): void {
  const { result, isForced } = facts;
  const { withoutEvidence } = result;
  const { log } = report;
  if (isUnconfirmed(facts))
    throw new Error(
      `${doubtText(withoutEvidence, names)}. Nothing was changed. If the application has run on ${names.from}, add --yes`,
    );
  if (result.lacksPositions) log(lacksPositionsText(names));
  report.add({ ...describeSwitch(result, { ...names, isDryRun: false, isForced, log }), withoutEvidence });
}

function reportDryRun(facts: SwitchFacts, names: Names, warning: string | undefined, report: Report): void {
  const { result, isForced, lacksSubscription } = facts;
  const { lost, withoutEvidence } = result;
  const { topic, subscription, from, to } = names;
  const { log } = report;
  const where = `${subscription} of ${topic}`;
  const failover = forecastFailover(facts);
  const { missing, repeated, skipped } = failover;
  const counts = `miss ${plural(missing, 'message')}, repeat ${plural(repeated, 'message')} and skip ${plural(skipped, 'message')}`;
  if (result.lacksPositions) log(lacksPositionsText(names));
  log(`if ${from} was lost now, ${where} would ${counts} on ${to}`);
  if (lost > 0 && !isForced) log(`a switch would not succeed now: ${plural(lost, 'message')} would be missed on ${to}`);
  if (withoutEvidence > 0) log(`a switch would ask first: ${doubtText(withoutEvidence, names)}`);
  if (lacksSubscription)
    log(`${to} lacks ${where}. Consumers that create it at the latest position skip all messages there`);
  if (warning !== undefined) log(warning);
  const details = isForced ? log : () => undefined;
  report.add({
    ...describeSwitch(result, { ...names, isDryRun: true, isForced: true, log: details }),
    withoutEvidence,
    failover,
    ...failover,
    lost,
    lacksSubscription,
    ...(warning && { isReplicatedByPulsar: true }),
  });
}

function lacksPositionsText({ topic, subscription }: Names): string {
  return `${subscription} of ${topic}: ${LACKS_POSITIONS}. They are redelivered, or count as missing`;
}

/** Refuses a failover to a cluster that lacks the subscription. */
function refuseFailover(move: ClassicMove, { topic, subscription, from, to }: Names): never {
  // Only the lost cluster knows which topics of a pattern had the subscription.
  if (namesPattern(move.call) && !isDeclared(move, topic, subscription))
    throw new NotApplicable(`not on ${to}. If ${from} had it, create it at the earliest position`);
  throw new Error(`${to} does not have ${subscription} of ${topic}. Create it there at the earliest position`);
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
    wasIncomplete: `${change}. Its mirror may lack a part of the backlog of ${from}, so ${from} keeps that backlog, and returns as stopped`,
    wasNoMirror: `${change}. It was no mirror, so its consumers get all that is unacknowledged there, and ${from} returns as stopped`,
  };
  report.log(lines[result.type]);
  report.add({
    from,
    to,
    needsNoCommand: result.type === 'wasActive',
    wasNoMirror: result.type === 'wasNoMirror',
    ...(result.type === 'wasIncomplete' && { wasIncomplete: true }),
  });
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
