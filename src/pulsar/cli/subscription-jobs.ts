/** Finds the subscriptions that a call of `switch` or `resync` names, and makes a job for each. */

import { messageOf } from '../../modules/errors.js';
import { ConcurrencyLimit } from '../../platform/index.js';
import { subscriptionsFor } from '../../supervisor/core/selection/index.js';
import { directionsTo, topicsOn } from '../adapter/cluster/index.js';
import { UsageError } from './arguments.js';
import { type ClassicMove, classicTargets, wrongNames } from './classic-subscriptions.js';
import type { ConfiguredCluster } from './configured-cluster.js';
import type { Invocation } from './invocation.js';
import type { Job, Report } from './jobs.js';
import { type Cover, classicCover, scalableCover, strandedMirrors } from './subscription-cover.js';
import { namedAmong, namesPattern, otherTopics } from './targets.js';

export interface Move extends ClassicMove {
  readonly invocation: Invocation;
}

const AT_ONCE = 8;
/** After this time without an answer of the source, the command says how to do without it. */
const PATIENCE_MS = 2_000;

type Run = (move: Move, topic: string, subscription: string, report: Report) => ReturnType<Job['run']>;

/** Undefined if the source does not answer. */
export async function findJobs(
  { invocation, config, clusters }: Pick<Move, 'invocation' | 'config' | 'clusters'>,
  runs: Readonly<Record<'classic' | 'scalable', Run>>,
) {
  const { call } = invocation;
  const { command, subscription, cluster: from, lost, to = '' } = call;
  const [source, destination] = [clusters.get(from ?? lost ?? ''), clusters.get(to)];
  const isOne = (from === undefined) !== (lost === undefined);
  if (source === undefined || destination === undefined || source === destination || !isOne) {
    const names = [...clusters.keys()].join(', ');
    const flags = command === 'switch' ? '--from or --lost, and --to,' : '--from and --to';
    throw new UsageError(`isthmus ${command}: ${flags} are two of the clusters ${names}`, command);
  }
  const ends = { invocation, call, config, clusters, source, destination };
  const there = await targetsOn(ends, destination);
  const [first] = namedAmong(call, there.known);
  const isManyTopics = namesPattern(call) && namesPattern(call, there.known);
  const move = { ...ends, isMany: isManyTopics || !subscription };
  const reaching = lost === undefined && first !== undefined ? reaches(move, first) : true;
  // One subscription is tried again for a while. For many, those times would add up.
  if (move.isMany && !(await reaching)) return undefined;
  const asksSource = lost === undefined && (isManyTopics || there.classic.length === 0);
  const targets = asksSource ? [there, await targetsOn(ends, source)] : [there];
  const classic = new Set(targets.flatMap((one) => one.classic));
  const known = targets.flatMap((one) => one.known);
  const misnamed = classic.size > 0 && lost === undefined ? await wrongNames(move) : [];
  const leftOut = [...misnamed, ...targets.flatMap((one) => one.leftOut)];
  const topics = misnamed.length > 0 ? [] : namedAmong(call, known);
  const limit = new ConcurrencyLimit(AT_ONCE);
  const covers: Cover[] = [];
  const jobs = topics.map(async (topic): Promise<readonly Job[]> => {
    const [list, run] = classic.has(topic) ? [classicCover, runs.classic] : [scalableCover, runs.scalable];
    try {
      const cover = await limit.run(() => list(move, topic, isManyTopics));
      covers.push(cover);
      const stranded =
        cover.lacksTopic && lost === undefined ? await limit.run(() => strandedMirrors(move, cover)) : [];
      if (stranded.length > 0) leftOut.push(strandedText(move, topic, stranded));
      return cover.names.map((one) => ({ topic, subscription: one, run: (report) => run(move, topic, one, report) }));
    } catch (error) {
      leftOut.push(`the subscriptions of ${topic} cannot be listed: ${messageOf(error)}`);
      return [];
    }
  });
  const found = (await Promise.all(jobs)).flat();
  const batch = {
    jobs: found,
    unit: 'subscription',
    isPattern: move.isMany,
    atOnce: AT_ONCE,
    leftOut: found.length + leftOut.length === 0 ? [whyNone(move, covers, known)] : leftOut,
  } as const;
  return { batch, move, covers, isAllClassic: topics.every((topic) => classic.has(topic)), reaching };
}

type Ends = Omit<Move, 'isMany'>;

/** What one of the two clusters has of the topics. Each can have some that the other lacks. */
async function targetsOn(ends: Ends, cluster: ConfiguredCluster) {
  const { call, config, destination } = ends;
  const { topics: classic, leftOut } = await classicTargets(call, config, cluster);
  const mayBeScalable = config.topics.size > 0 || (cluster === destination && classic.length === 0);
  const scalable =
    namesPattern(call) && mayBeScalable
      ? await sharedTopics(ends, cluster)
      : { known: namesPattern(call) ? [] : [call.topic ?? ''], leftOut: [] };
  return { classic, known: [...scalable.known, ...classic], leftOut: [...scalable.leftOut, ...leftOut] };
}

/** The scalable topics that are replicated between the two clusters, in either direction. Only `cluster` is contacted. */
async function sharedTopics({ config, source, destination }: Ends, cluster: ConfiguredCluster) {
  const [started, present] = await Promise.all([
    cluster === destination ? directionsTo(destination) : [],
    topicsOn(cluster, config).catch(messageOf),
  ]);
  const known = started.flatMap(({ topic, from, as }) => (from === source.name && as === undefined ? topic : []));
  if (typeof present === 'string')
    return {
      known,
      leftOut: [`the topics of ${cluster.name} without records on ${destination.name} are left out: ${present}`],
    };
  const isShared = (pair: readonly string[]) => pair.includes(source.name) && pair.includes(destination.name);
  for (const [topic, { directions }] of present) if (directions.some(isShared)) known.push(topic);
  return { known, leftOut: [] };
}

/** Returns false if the source does not answer. Says at once how to do without it, also if it is only slow. */
async function reaches({ invocation: { call, print }, source, destination }: Move, topic: string): Promise<boolean> {
  const isPatternGiven = namesPattern(call);
  const names = [call.all ? '--all' : (call.topic ?? ''), ...(call.subscription ? [call.subscription] : [])];
  const options = ['--lost', source.name, '--to', destination.name, ...(call['dry-run'] ? ['--dry-run'] : [])];
  const failover = call.suggest(['switch', ...names, ...options], isPatternGiven);
  const remedy = call.command === 'switch' ? `. If it is lost, fail over without it: ${failover}` : '';
  const warn = (what: string) => print.error(`${source.name} ${what}${remedy}`);
  const timer = setTimeout(() => warn('has not answered yet'), PATIENCE_MS).unref();
  const answer = await source.admin.scalableLayout(topic).finally(() => clearTimeout(timer));
  if (answer.type === 'unavailable') warn(`does not answer: ${answer.reason}`);
  return answer.type !== 'unavailable';
}

/** A cluster that is removed from a namespace deletes its topics. */
function strandedText({ call, source, destination }: Move, topic: string, mirrors: readonly string[]): string {
  const what = `${source.name} no longer has the topic ${topic}, but is still the active cluster of ${mirrors.join(', ')}`;
  const named = call.subscription === undefined ? [topic] : [topic, call.subscription];
  const failover = call.suggest(['switch', ...named, '--lost', source.name, '--to', destination.name], false);
  return `${what}. To let the consumers continue on ${destination.name}, fail over: ${failover}`;
}

function whyNone(
  { invocation, config, source, destination }: Move,
  covers: readonly Cover[],
  known: readonly string[],
) {
  const { topic = '', subscription, all, lost } = invocation.call;
  const which = all ? 'topic' : `topic that matches ${topic}`;
  if (covers.length === 0) {
    return `no ${which} is replicated between ${source.name} and ${destination.name}${all ? '' : otherTopics(topic, known)}`;
  }
  const asked = lost === undefined ? source.name : destination.name;
  if (covers.every(({ lacksTopic }) => lacksTopic))
    return `${asked} has no ${all ? 'topic of the configuration' : which}`;
  if (subscription !== undefined) return `no ${which} has the subscription ${subscription}`;
  if (covers.some((one) => subscriptionsFor(config, one.topic, one.isClassic)?.length))
    return `${asked} has none of the subscriptions that the configuration lists for ${all ? 'its topics' : topic}`;
  return `the configuration lists no subscriptions for ${all ? 'any topic' : topic}. List them there, or name one`;
}
