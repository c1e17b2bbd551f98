/** `verify` of the classic topics that Pulsar's own replicator copies. Without `--repair`, it changes nothing. */

import { ConcurrencyLimit } from '../../../../platform/index.js';
import { classicSettingsFor, isPattern, namespaceOf } from '../../../../supervisor/core/selection/index.js';
import { withSpool } from '../../../../supervisor/runtime/audit/index.js';
import { classicNames, type FoundClassic, findClassic } from '../../../classic/topics/index.js';
import { coveredBy, type DirectionVerdict, verifyClassicTopic } from '../../../classic/verify/index.js';
import { type Job, NotApplicable } from '../../jobs.js';
import { Operator } from '../../operate/operator.js';
import type { Session } from '../../operate/session.js';
import { namedAmong, namesPattern, otherTopics } from '../../targets.js';
import { compareClassic, repairLines } from './repair-classic.js';
import { outcomeOf, reportDoubt, verificationOf } from './verify.js';
import { periodLines } from './verify-period.js';
import { resultLines } from './verify-text.js';
import { withUnverified } from './verify-unverified.js';

const AT_ONCE = 8;
const SWITCH_ON = 'switch replication on before a repair, because the gap grows until then';

type Pair = Pick<DirectionVerdict, 'from' | 'to'>;

export interface ClassicJobs {
  readonly jobs: readonly Job[];
  /** The jobs of `verify` whose topics have no replicator now. */
  readonly unreplicated?: readonly Job[];
  /** One sentence for each cluster that cannot be read. */
  readonly leftOut: readonly string[];
}

/** Finds the topics that the call names. With `isListedOnly`, these are only the ones under `classicTopics`. */
export async function classicJobs(session: Session, isListedOnly: boolean): Promise<ClassicJobs> {
  const { call, config } = session;
  const { topic: name = '', cluster: source, to } = call;
  const entries = config.classicTopics ?? new Map();
  const clusters = session.classicClusters;
  const isSource = (cluster: string) => (source ?? cluster) === cluster && cluster !== to;
  // Only an admin may list namespaces, so a pattern over several covers those under `classicTopics`.
  const patterns = isListedOnly || isPattern(namespaceOf(name)) ? entries.keys() : [name];
  const listed = namesPattern(call) ? await classicNames(clusters, patterns) : { topics: [name], failures: [] };
  const failures = new Map(listed.failures);
  const unlisted = new Map(failures);
  const answering = new Map([...clusters].filter(([cluster]) => !unlisted.has(cluster)));
  // One sentence stands for all directions from a cluster that cannot list its topics.
  const isNamed = (pair: Pair) => isSource(pair.from) && (to ?? pair.to) === pair.to && !unlisted.has(pair.from);
  const turns = new ConcurrencyLimit(AT_ONCE);
  const jobOf = async (topic: string): Promise<(Job & { readonly isReplicated: boolean }) | []> => {
    if (isListedOnly && classicSettingsFor(entries, topic) === undefined) return [];
    const read = await turns.run(() => findClassic(answering, topic));
    if (read === undefined) return [];
    if (read.facts.size === 0 && read.failures.size > 0) {
      for (const [cluster, reason] of read.failures) failures.set(cluster, reason);
      return [];
    }
    const found = { ...read, failures: new Map([...unlisted, ...read.failures]) };
    const isReplicated = [...found.facts.values()].some(({ cursors }) => cursors.size > 0);
    return { topic, isReplicated, run: (report) => verifyTopic(new Operator(session, topic, report), found, isNamed) };
  };
  const all = (await Promise.all(namedAmong(call, listed.topics).map(jobOf))).flat();
  const jobs = all.filter(({ isReplicated }) => isReplicated);
  const leftOut = [...failures].filter(([cluster]) => isSource(cluster));
  return {
    jobs,
    unreplicated: all.filter(({ isReplicated }) => !isReplicated),
    leftOut: leftOut.map(([from, why]) => `what Pulsar replicates from ${from} is left out: ${why}`),
  };
}

function verifyTopic(
  operator: Operator,
  found: FoundClassic,
  isNamed: (pair: Pair) => boolean,
): ReturnType<Job['run']> {
  const { topic, repair, cluster, to } = operator.operation;
  const { call, config, classicClusters: clusters } = operator.session;
  const directions = found.directions.filter(isNamed).map((pair) => ({ topic, ...pair }));
  return withSpool(directions, async (spool) => {
    const verdicts = verifyClassicTopic({
      ...{ topic, clusters, found, isNamed },
      active: classicSettingsFor(config.classicTopics ?? new Map(), topic)?.active,
      needsMessages: !namesPattern(call),
      reading: await verificationOf(operator),
      async compare(direction, senders, hasReplicator) {
        if (repair && !hasReplicator) throw new Error(SWITCH_ON);
        return withUnverified(operator, direction, await compareClassic(operator, direction, senders, spool));
      },
    });
    const all: DirectionVerdict[] = [];
    for await (const verdict of verdicts) {
      report(operator, verdict);
      all.push(verdict);
    }
    const covered = coveredBy(all);
    if (covered.length > 0) return outcomeOf(covered);
    const way = `${cluster === undefined ? '' : ` from ${cluster}`}${to === undefined ? '' : ` to ${to}`}`;
    const own = config.classicTopics?.get(topic);
    if (way === '' && (own?.audit || own?.subscriptions?.length))
      throw new Error('not replicated by Pulsar, although its entry under classicTopics needs that');
    throw new NotApplicable(`not replicated by Pulsar${way}`);
  });
}

function report(operator: Operator, { coverage, result, ...pair }: DirectionVerdict): void {
  if (coverage.type === 'notApplicable') {
    const { reason } = coverage;
    operator.report(pair, `nothing to compare: ${reason}`, {
      ...(result ?? { noReplicator: reason }),
      notApplicable: reason,
    });
  } else if (result !== undefined) {
    operator.report(pair, [...resultLines(result, pair, true)].join('; '), { ...result });
    for (const line of repairLines(operator, pair, result)) operator.report(pair, line);
    for (const line of periodLines(operator, pair, result)) operator.report(pair, line);
  } else if (coverage.type === 'notChecked') reportDoubt(operator, pair, coverage.reason);
}

/** Explains a name that no cluster has. Undefined if one has the topic, or if that is not known. */
export async function whyUnknown({
  call: { topic = '' },
  clusters,
  classicClusters,
  topics,
}: Session): Promise<string | undefined> {
  const listed = await classicNames(classicClusters, [`${namespaceOf(topic)}/*`]);
  if (classicClusters.size < clusters.size || listed.failures.size > 0 || listed.topics.includes(topic))
    return undefined;
  const layouts = await Promise.all(Array.from(clusters.values(), ({ admin }) => admin.scalableLayout(topic)));
  if (layouts.some(({ type }) => type !== 'notFound')) return undefined;
  const others = otherTopics(topic, [...listed.topics, ...topics.keys()]);
  return `nothing was compared, because no cluster has a topic with the name ${topic}${others}`;
}

/** Undefined if all these topics have an audit. */
export function auditAdvice({ config }: Session, jobs: readonly Job[]): string | undefined {
  if (jobs.every(({ topic }) => classicSettingsFor(config.classicTopics ?? new Map(), topic)?.audit)) return undefined;
  return 'verify sees only the messages that the clusters still store. To compare each one before it is deleted, set audit: positions under classicTopics';
}
