/**
 * The commands for operators. They reach the running processes through the state topics of the clusters, so they work from every
 * machine that reaches the clusters.
 */

import { messageOf } from '../../../modules/errors.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import { movedTopicsOn, topicsOn } from '../../adapter/cluster/index.js';
import { briefOf } from '../brief.js';
import type { Config } from '../config/index.js';
import type { Invocation } from '../invocation.js';
import { type Batch, type Job, runJobs } from '../jobs.js';
import { DROPPED } from '../operate/backlog.js';
import { Operator } from '../operate/operator.js';
import { retryTopicsAmong } from '../operate/retry-topics.js';
import { type Direction, type OperatedCluster, Session } from '../operate/session.js';
import { plural } from '../status/index.js';
import { clusterNamed, namedAmong, namesPattern, otherTopics } from '../targets.js';
import { acceptLoss } from './accept-loss/accept-loss.js';
import { classicLossJobs } from './accept-loss/accept-loss-classic.js';
import { cutover } from './cutover/cutover.js';
import { END_COUNTS, end } from './end/end.js';
import { classicEndJobs } from './end/end-classic.js';
import { addWaiting } from './end/end-waiting.js';
import { stateRemains } from './end/remains.js';
import { merge } from './merge/merge.js';
import { setPause } from './pause/pause.js';
import { reset } from './reset/reset.js';
import { skip } from './skip/skip.js';
import { checkAssumable } from './verify/repair-doubts.js';
import { withInterruptionReport } from './verify/repair-interruption.js';
import { verify } from './verify/verify.js';
import { VERIFY_BRIEF } from './verify/verify-brief.js';
import { auditAdvice, classicJobs, whyUnknown } from './verify/verify-classic.js';
import { addExpected } from './verify/verify-expected.js';

export type { OperatedCluster };

interface Action extends Partial<Pick<Batch, 'atOnce' | 'destroys' | 'needsConsent' | 'totals' | 'failureCode'>> {
  run(operator: Operator, directions: readonly Direction[]): ReturnType<Job['run']>;
}

const TOPICS_AT_ONCE = 8;

function actionOf({ call: { command, start } }: Invocation): Action {
  switch (command) {
    case 'skip':
      return {
        run: skip,
        destroys: 'skipped',
        totals: { skipped: (sum) => plural(sum, 'held entry', 'held entries') },
      };
    case 'pause':
    case 'resume':
      return { run: setPause };
    case 'accept-loss':
      return { run: acceptLoss };
    case 'merge':
      return { run: merge };
    case 'reset':
      return { run: reset, ...(start === 'latest' ? DROPPED : {}) };
    case 'end':
      return { run: end, ...END_COUNTS };
    default:
      // A comparison reads whole topics, so several at once would only compete.
      return { run: verify, atOnce: 1, failureCode: 3 };
  }
}

/** Carries out a command on each topic that it names, and prints the results. Returns the exit code. */
export async function operate(
  invocation: Invocation,
  config: Config,
  clusters: ReadonlyMap<string, OperatedCluster>,
): Promise<number> {
  const session = new Session(invocation.call, config, clusters);
  const work = () => operateIn(session, invocation);
  return invocation.call.repair ? withInterruptionReport(session, invocation.print, work) : work();
}

async function operateIn(session: Session, invocation: Invocation): Promise<number> {
  const { call } = invocation;
  const { topic: name = '', cluster: source, to, lost } = call;
  for (const one of [source, to]) if (one !== undefined) clusterNamed(one, session.clusters);
  const classic = await survey(session);
  if (call.command === 'cutover') return cutover(session, invocation);
  const { topics: known, leftOut } = session;
  const isPattern = namesPattern(call, known.keys());
  if (call.command === 'end' && !isPattern && lost === undefined && classic.length === 0)
    await addWaiting(session, name);
  const directionsOf = (topic: string) =>
    (known.get(topic) ?? []).filter(({ from }) => source === undefined || source === from);
  const named = namedAmong(call, known.keys());
  const following = call.command === 'end' ? retryTopicsAmong(known, named) : [];
  const found = [...named, ...following].filter((topic) => directionsOf(topic).length > 0);
  checkAssumable(call.assumedMissing, found);
  // The records of what is replicated to a lost cluster are lost with it.
  const more = lost === undefined ? [] : isPattern ? await topicsOnClusters(session) : [name];
  const { run, ...action } = actionOf(invocation);
  const jobs = [...new Set([...found, ...more.filter((topic) => classic.every((job) => job.topic !== topic))])]
    .sort()
    .map(
      (topic): Job => ({
        topic,
        async run(report) {
          const operator = new Operator(session, topic, report);
          await operator.checkSegments(directionsOf(topic));
          return run(operator, directionsOf(topic));
        },
      }),
    );
  jobs.push(...classic);
  // A topic is unknown only if all clusters have answered.
  if (jobs.length === 0 && leftOut.length === 0) {
    const unknown = call.command === 'verify' && !isPattern ? await whyUnknown(session) : undefined;
    leftOut.push(unknown ?? whyNone(session, isPattern));
  }
  const code = await runJobs(
    {
      jobs,
      unit: 'topic',
      isPattern: isPattern || following.length > 0,
      atOnce: TOPICS_AT_ONCE,
      leftOut,
      ...action,
      ...(call.command === 'end' && {
        ...(call.all && lost === undefined && { ifNoneApplies: 'nothing was removed' }),
        close: (results) => stateRemains(session, results),
      }),
      ...(call.command === 'verify' && {
        brief: briefOf(jobs.length, invocation.print, VERIFY_BRIEF),
        ifNoneApplies: whyNone(session, isPattern),
      }),
    },
    invocation,
  );
  const advice = call.command === 'verify' ? auditAdvice(session, classic) : undefined;
  if (advice !== undefined && !call.json && !call.repair) invocation.print.log(advice);
  await session.announced();
  return code;
}

function hasOwnTopics({ topics, moves }: Config): boolean {
  return topics.size > 0 || moves !== undefined;
}

/**
 * Finds the directions of isthmus, and returns the jobs of a command for those of Pulsar's own replicator. Reading a state topic
 * needs more rights and writes to it, so a configuration without topics and moves does that last.
 */
async function survey(session: Session): Promise<readonly Job[]> {
  const { call, config, leftOut } = session;
  const hasOwn = hasOwnTopics(config);
  if (hasOwn || call.command !== 'verify') await session.survey();
  if (!['verify', 'end', 'accept-loss'].includes(call.command)) return [];
  const isUnread = leftOut.length > 0;
  if (hasOwn && call.command === 'verify' && !isUnread) await addExpected(session);
  const hasFound = namedAmong(call, session.topics.keys()).length > 0;
  const classic = await (call.command === 'end'
    ? classicEndJobs(session)
    : call.command === 'accept-loss'
      ? classicLossJobs(session)
      : classicJobs(session, hasFound || isUnread));
  if (call.command === 'verify' && !hasOwn && classic.jobs.length + classic.leftOut.length === 0) {
    // Directions that have left the configuration still have records. A cluster without a readable state topic has none.
    await session.survey();
    if (session.topics.size === 0) leftOut.length = 0;
  }
  if (!hasOwn || classic.jobs.length > 0 || config.classicTopics !== undefined) leftOut.push(...classic.leftOut);
  // A move leaves copies too, and has no replicator of Pulsar.
  return [...classic.jobs, ...(classic.unreplicated ?? []).filter(({ topic }) => !session.topics.has(topic))];
}

async function topicsOnClusters({ call, config, clusters, leftOut }: Session): Promise<readonly string[]> {
  const selection = { ...config, topics: new Map([[call.topic ?? '', {}]]) };
  const lists = Array.from(clusters.values(), async (cluster) => {
    try {
      const scalable = new Set((await topicsOn(cluster, selection)).keys());
      const isOther = (topic: string) => !scalable.has(topic) && namedAmong(call, [topic]).length > 0;
      const moved = await movedTopicsOn(cluster, selection, config.subscriptionPrefix, isOther);
      return namedAmong(call, [...scalable, ...moved]);
    } catch (error) {
      leftOut.push(`what is replicated from ${cluster.name} to ${call.lost} is left out: ${messageOf(error)}`);
      return [];
    }
  });
  return (await Promise.all(lists)).flat();
}

function whyNone({ call, config, topics }: Session, isPattern: boolean): string {
  const { topic = '', cluster, to, all } = call;
  const way = `${cluster === undefined ? '' : ` from ${cluster}`}${to === undefined ? '' : ` to ${to}`}`;
  const others = all || topics.has(topic) ? '' : otherTopics(topic, topics.keys());
  if (call.command === 'verify' && !hasOwnTopics(config) && topics.size === 0) {
    const hint = namesPattern({ ...call, topic: namespaceOf(topic) })
      ? '. Name one namespace, as in public/default/*, or list the topics under classicTopics'
      : '';
    return `Pulsar replicates no classic topic ${isPattern ? 'that matches' : 'with the name'} ${topic}${way}${hint}`;
  }
  if (isPattern) return `no topic${all ? '' : ` that matches ${topic}`} is replicated${way}${others}`;
  return `${topic}: no process replicates it${way}, and no records of it exist${others}`;
}
