/**
 * The commands for operators. They reach the running processes through the state topics of the clusters, so they work from every
 * machine that reaches the clusters.
 */
import { movedTopicsOn, topicsOn } from '../../adapters/pulsar/cluster/index.js';
import { messageOf } from '../../core/errors.js';
import type { Config } from '../config/index.js';
import type { Invocation } from '../invocation.js';
import { type Batch, type Job, runJobs } from '../jobs.js';
import { plural } from '../status/index.js';
import { clusterNamed, namedAmong, namesPattern, otherTopics } from '../targets.js';
import { acceptLoss } from './accept-loss.js';
import { DROPPED } from './backlog.js';
import { cutover } from './cutover.js';
import { end } from './end.js';
import { merge } from './merge.js';
import { Operator } from './operator.js';
import { setPause } from './pause.js';
import { reset } from './reset.js';
import { retryTopicsAmong } from './retry-topics.js';
import { type Direction, type OperatedCluster, Session } from './session.js';
import { skip } from './skip.js';
import { verify } from './verify.js';

export type { OperatedCluster };

interface Action extends Partial<Pick<Batch, 'atOnce' | 'destroys' | 'totals' | 'failureCode'>> {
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
      return { run: end, ...DROPPED };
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
  const { call } = invocation;
  const { topic: name = '', cluster: source, to, lost } = call;
  const session = new Session(call, config, clusters);
  for (const one of [source, to]) if (one !== undefined) clusterNamed(one, session.clusters);
  await session.survey();
  if (call.command === 'cutover') return cutover(session, invocation);
  const { topics: known, leftOut } = session;
  const isPattern = namesPattern(call, known.keys());
  const directionsOf = (topic: string) =>
    (known.get(topic) ?? []).filter(({ from }) => source === undefined || source === from);
  const named = namedAmong(call, known.keys());
  const following = call.command === 'end' ? retryTopicsAmong(known, named) : [];
  const found = [...named, ...following].filter((topic) => directionsOf(topic).length > 0);
  // The records of what is replicated to a lost cluster are lost with it.
  const more = lost === undefined ? [] : isPattern ? await topicsOnClusters(session) : [name];
  const { run, ...action } = actionOf(invocation);
  const jobs = [...new Set([...found, ...more])].sort().map(
    (topic): Job => ({
      topic,
      async run(report) {
        const operator = new Operator(session, topic, report);
        await operator.checkSegments(directionsOf(topic));
        return run(operator, directionsOf(topic));
      },
    }),
  );
  // A topic is unknown only if all clusters have answered.
  if (jobs.length === 0 && leftOut.length === 0) leftOut.push(whyNone(session, isPattern));
  const code = await runJobs(
    {
      jobs,
      unit: 'topic',
      isPattern: isPattern || following.length > 0,
      atOnce: TOPICS_AT_ONCE,
      leftOut,
      ...action,
    },
    invocation,
  );
  await session.announced();
  return code;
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

function whyNone({ call, topics }: Session, isPattern: boolean): string {
  const { topic = '', cluster, to, all } = call;
  const way = `${cluster === undefined ? '' : ` from ${cluster}`}${to === undefined ? '' : ` to ${to}`}`;
  const others = all || topics.has(topic) ? '' : otherTopics(topic, topics.keys());
  if (isPattern) return `no topic${all ? '' : ` that matches ${topic}`} is replicated${way}${others}`;
  return `${topic}: no process replicates it${way}, and no records of it exist${others}`;
}
