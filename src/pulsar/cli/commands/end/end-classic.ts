/** `end` of the classic topics that Pulsar's own replicator copies. */

import { messageOf } from '../../../../modules/errors.js';
import { ConcurrencyLimit, systemClock } from '../../../../platform/index.js';
import { entriesText } from '../../../../supervisor/core/health/index.js';
import {
  type ClassicTopicSettings,
  classicSettingsFor,
  coverOf,
  isPattern,
  namespaceOf,
} from '../../../../supervisor/core/selection/index.js';
import { STILL_SELECTED } from '../../../../supervisor/runtime/operations/index.js';
import {
  type ClassicEndStep,
  type ClassicRemains,
  classicRemains,
  endClassic,
  hasRemains,
  type RemovedReplicator,
  removedReplicators,
} from '../../../classic/index.js';
import { installationOf, type StateOfCluster } from '../../../classic/sync/index.js';
import { classicNames } from '../../../classic/topics/index.js';
import { type AuditRecord, readAuditRecord } from '../../../classic/verify/index.js';
import { type Job, NotApplicable } from '../../jobs.js';
import { Operator } from '../../operate/operator.js';
import type { Session } from '../../operate/session.js';
import { askProcesses, runningIn } from '../../processes.js';
import type { StatusDocument } from '../../status/index.js';
import { namedAmong, namesPattern } from '../../targets.js';
import type { ClassicJobs } from '../verify/verify-classic.js';
import { hasWork, refusalOf } from './remains.js';

const AT_ONCE = 8;
const ASK_MS = 2_000;
const ANSWER_MS = 10_000;
/** How long a running process may take to apply a changed file. */
const LEAVE_MS = 15_000;
/** A process that is starting has written its first heartbeat after this time. */
const START_MS = 5_000;

/** Finds the named topics on which isthmus has left something, or may have. */
export async function classicEndJobs(session: Session): Promise<ClassicJobs> {
  const { call, config, classicClusters } = session;
  const { topic: name = '' } = call;
  // Only an admin may list namespaces, so a pattern over several covers those under `classicTopics`.
  const configured = Array.from(config.classicTopics?.keys() ?? [], (pattern) => `${namespaceOf(pattern)}/*`);
  const patterns = isPattern(namespaceOf(name)) ? configured : [name];
  const listed = namesPattern(call) ? await classicNames(classicClusters, patterns) : undefined;
  const failures = new Map(listed?.failures);
  const statuses = recentStatuses(session);
  const startedByMs = systemClock.now() + START_MS;
  const stores = new Map(Array.from(session.clusters, ([cluster, { state }]) => [cluster, state.replicators]));
  const jobOf = async (topic: string): Promise<Job | []> => {
    // Only a move can have a classic source.
    if (session.topics.get(topic)?.every(({ as }) => as === undefined)) return [];
    // Without a cursor there is nothing to remove, and a broker would delete the topic after loading it.
    const [holder, other] = listed?.holders.get(topic) ?? [];
    if (other === undefined && (await holder?.storedCursors(topic).catch(() => undefined)) === 0) return [];
    const found = new Map<string, ClassicRemains>();
    let isComplete = call.lost === undefined;
    for (const [cluster, ports] of classicClusters) {
      try {
        const followed = session.clusters.get(cluster)?.followedTopic?.(topic);
        const remains = followed && (await classicRemains(topic, ports, followed));
        if (remains !== undefined) found.set(cluster, remains);
      } catch (error) {
        failures.set(cluster, messageOf(error));
        isComplete = false;
      }
    }
    const removed = removedReplicators(topic, found, stores, [...config.clusters.keys()]);
    if (!hasRemains(found) && removed.length === 0) return [];
    const surroundings = { isComplete, removed, statuses, startedByMs };
    return { topic, run: (report) => end(new Operator(session, topic, report), found, surroundings) };
  };
  const turns = new ConcurrencyLimit(AT_ONCE);
  const jobs = await Promise.all(
    namedAmong(call, listed?.topics ?? [name]).map((topic) => turns.run(() => jobOf(topic))),
  );
  const leftOut = Array.from(failures, ([cluster, why]) => `classic topics on ${cluster} are left out: ${why}`);
  return { jobs: jobs.flat(), leftOut };
}

type Statuses = () => Promise<readonly StatusDocument[]>;

/** The jobs share each answer of the running processes for a while. */
function recentStatuses({ clusters }: Session): Statuses {
  let last: { readonly answer: ReturnType<Statuses>; atMs: number } | undefined;
  return () => {
    if (last !== undefined && systemClock.now() - last.atMs < ASK_MS) return last.answer;
    const states = Array.from(clusters.values(), ({ state }) => state);
    const asked = { answer: askProcesses(states, ANSWER_MS, { limit: 0 }), atMs: Number.POSITIVE_INFINITY };
    const end = () => Object.assign(asked, { atMs: systemClock.now() });
    asked.answer.then(end, end);
    last = asked;
    return asked.answer;
  };
}

/** A process whose file still asks for the audit or a subscription would create it again. It may be about to read a changed file. */
async function untilLeft(operator: Operator, settings: ClassicTopicSettings, statuses: Statuses): Promise<void> {
  const { topic, lost } = operator.operation;
  const isBusy = ({ topics, audits = [] }: StatusDocument) =>
    (topics.find((one) => one.topic === topic && one.isClassic)?.subscriptions ?? []).some(
      ({ subscription }) => coverOf(settings.subscriptions, subscription) !== 'listed',
    ) ||
    (!settings.audit &&
      topics.some((one) => one.topic === topic && one.isClassic) &&
      audits.some((one) => one.topic === topic && one.from !== lost && one.to !== lost));
  const busy = async () => (await statuses()).filter(isBusy).map(({ process }) => process);
  if (await operator.within(LEAVE_MS, async () => (await busy()).length === 0)) return;
  const processes = (await busy()).join(', ');
  throw new Error(`${processes} still audits or syncs it. Give that process this configuration, or stop it`);
}

function stateOn({ clusters }: Session, cluster: string): StateOfCluster {
  const { stateNamespace, state } = clusters.get(cluster) ?? {};
  return { stateNamespace, mirrors: state?.mirrors };
}

async function auditRecordOf(
  { classicClusters }: Session,
  topic: string,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<AuditRecord> {
  const store = classicClusters.get(to)?.auditStore(topic, from);
  if (store === undefined) return { state: 'unread', failure: `${to} is not among the clusters` };
  return readAuditRecord(store, systemClock);
}

/** A process that does not lead shows no subscription in its status. Its heartbeat says when it has applied the changed file. */
async function untilDeselected(
  operator: Operator,
  settings: ClassicTopicSettings,
  found: ReadonlyMap<string, ClassicRemains>,
): Promise<void> {
  const { topic } = operator.operation;
  const isSelectedByProcess = (cluster: string, name: string) => {
    const { processes = [] } = installationOf(stateOn(operator.session, cluster), { topic, name, selects: false });
    return (
      coverOf(settings.subscriptions, name) !== 'listed' && [...processes].some(([, selects]) => selects === 'yes')
    );
  };
  const isSelected = () =>
    [...found].some(([cluster, { subscriptions }]) =>
      [...subscriptions.keys()].some((name) => isSelectedByProcess(cluster, name)),
    );
  await operator.within(LEAVE_MS, async () => !isSelected());
}

interface Surroundings {
  readonly isComplete: boolean;
  readonly removed: readonly RemovedReplicator[];
  readonly statuses: Statuses;
  /** A process that started with the command is visible by this time. All jobs share it, so the command waits only once. */
  readonly startedByMs: number;
}

async function end(
  operator: Operator,
  found: ReadonlyMap<string, ClassicRemains>,
  { isComplete, removed, statuses, startedByMs }: Surroundings,
): ReturnType<Job['run']> {
  const { config, isDryRun, output, operation, session } = operator;
  const { topic, lost, cluster: source, to: destination } = operation;
  const settings = classicSettingsFor(config.classicTopics ?? new Map(), topic) ?? {};
  if (!isDryRun) {
    await untilLeft(operator, settings, statuses);
    await untilDeselected(operator, settings, found);
  }
  const isRunning = async () => runningIn(Array.from(session.clusters.values(), ({ state }) => state)).size > 0;
  const isIdle = settings.subscriptions === undefined && !hasWork(config);
  const steps: ClassicEndStep[] = [];
  for await (const step of endClassic(found, {
    ...{ topic, lost, settings, isDryRun, isComplete, confirm: output.confirm },
    isUninstalling: async () => isIdle && !(await operator.within(startedByMs - systemClock.now(), isRunning)),
    auditRecord: (direction) => auditRecordOf(session, topic, direction),
    stateOn: (cluster) => stateOn(session, cluster),
    removedReplicators: removed,
    isNamed: ({ from, to }) => (source ?? from) === from && (destination ?? to) === to,
  })) {
    steps.push(step);
    if (step.from !== step.to) operator.report(step, textOf(step, operator), { ...step });
    else {
      operator.log(`${topic}: ${textOf(step, operator)}`);
      output.add({ ...step });
    }
  }
  const reasons = steps.map((step) => ('reason' in step ? step.reason : step.type === 'auditKept' && 'selected'));
  if (reasons.includes('unconfirmed') || reasons.includes('otherProcess')) return 'failed';
  if (reasons.includes(false)) return 'done';
  // The end of a move must not fail because the topic is also under `classicTopics`.
  if (session.topics.has(topic)) return 'unchanged';
  if (steps.length === 0) throw new NotApplicable('nothing of isthmus is left in that direction');
  if (!reasons.includes('selected') || steps.some((step) => 'isWatched' in step)) return 'unchanged';
  throw lost === undefined ? refusalOf(operation, STILL_SELECTED) : new NotApplicable(STILL_SELECTED);
}

function auditTextOf(step: Extract<ClassicEndStep, { type: 'auditKept' | 'auditRemoved' }>, isDryRun: boolean): string {
  if (step.type === 'auditKept')
    return 'risk' in step
      ? `the subscriptions of the audit stay, because ${step.risk}. If nothing needs what they keep, add --yes`
      : 'the subscriptions of the audit stay, because the configuration has audit: true';
  const removal = `${isDryRun ? 'would remove' : 'removed'} the subscription of the audit on ${step.cluster}`;
  if (step.risk === undefined) return removal;
  return isDryRun ? `${removal}. That needs a confirmation, because ${step.risk}` : `${removal}, although ${step.risk}`;
}

function textOf(step: ClassicEndStep, { isDryRun }: Operator): string {
  if (step.type === 'replicatorForgotten')
    return `${isDryRun ? 'would forget' : 'forgot'} that ${step.from} has had a replicator to ${step.to}`;
  if (!('subscription' in step)) return auditTextOf(step, isDryRun);
  const { cluster, from } = step;
  const removed = isDryRun ? 'would remove' : 'removed';
  const { subscription } = step;
  if (step.type === 'roleRemoved') return `${removed} the properties of isthmus from ${subscription} on ${cluster}`;
  const { doubt } = step;
  const backlog = `its backlog of ${entriesText(doubt?.entries ?? 0)}`;
  if (step.type === 'mirrorRemoved') {
    const mirror = `mirror ${subscription} on ${cluster}`;
    if (doubt === undefined) return `${removed} the unused ${mirror}`;
    if (!isDryRun) return `removed the unused ${mirror}, with ${backlog}`;
    return `would remove the ${mirror}, with ${backlog}. That needs a confirmation, because ${doubt.why}`;
  }
  // A resting application leaves no sign after an unload, so no text advises a deletion.
  const growth = 'Its backlog grows unless consumers use it there';
  const reasons = {
    selected: 'the configuration has it under subscriptions',
    used: 'consumers have used it. Its backlog grows unless they go on',
    named: `the setting active names that cluster. ${growth}`,
    foreign: `it may belong to an application. ${growth}`,
    activeMissing: `the topic on ${from} cannot be read, and a failover needs it. ${growth}`,
    unconfirmed: `${doubt?.why}. Removing it drops ${backlog}. If nothing needs it, add --yes`,
    pulsar: "Pulsar's replicated subscription keeps it current",
    otherInstallation:
      'an installation with another state namespace syncs it. If that installation is gone, run the command with its stateNamespace',
    otherProcess: 'a running process still selects it. Give all processes the same configuration',
  };
  return `the subscription ${subscription} stays on ${cluster}, because ${reasons[step.reason]}`;
}
