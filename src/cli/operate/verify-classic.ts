/** `verify` of the classic topics that Pulsar's own replicator copies. Without `--repair`, it changes nothing. */

import { classicSettingsFor, isPattern, namespaceOf } from '../../core/selection/index.js';
import { ConcurrencyLimit } from '../../platform/index.js';
import type { ReplicatedTopics } from '../../ports/index.js';
import { withSpool } from '../../runtime/audit/index.js';
import { classicNames, type ReplicatedTopic, replicationOf } from '../../runtime/index.js';
import type { Job } from '../jobs.js';
import { namedAmong, namesPattern } from '../targets.js';
import { Operator } from './operator.js';
import { compareClassic, repairLines } from './repair-classic.js';
import type { Session } from './session.js';
import { verifyEach } from './verify.js';
import { resultLines } from './verify-text.js';

const AT_ONCE = 8;

export interface ClassicJobs {
  readonly jobs: readonly Job[];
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
  const turns = new ConcurrencyLimit(AT_ONCE);
  const jobOf = async (topic: string): Promise<Job | []> => {
    if (isListedOnly && classicSettingsFor(entries, topic) === undefined) return [];
    const found = await turns.run(() => replicationOf(clusters, topic));
    for (const [cluster, reason] of found.failures) failures.set(cluster, reason);
    const pairs = [...found.facts]
      .flatMap(([from, { cursors }]) => Array.from(cursors.keys(), (to) => ({ topic, from, to })))
      .filter((pair) => isSource(pair.from) && (to ?? pair.to) === pair.to)
      .sort((a, b) => a.from.localeCompare(b.from) || a.to.localeCompare(b.to));
    if (pairs.length === 0) return [];
    return { topic, run: (report) => verifyTopic(new Operator(session, topic, report), pairs, found, clusters) };
  };
  const jobs = (await Promise.all(namedAmong(call, listed.topics).map(jobOf))).flat();
  const leftOut = [...failures].filter(([cluster]) => isSource(cluster));
  return { jobs, leftOut: leftOut.map(([from, why]) => `what Pulsar replicates from ${from} is left out: ${why}`) };
}

async function verifyTopic(
  operator: Operator,
  pairs: readonly { readonly topic: string; readonly from: string; readonly to: string }[],
  { directions }: ReplicatedTopic,
  clusters: ReadonlyMap<string, ReplicatedTopics>,
): ReturnType<Job['run']> {
  const { topic } = operator.operation;
  const known = pairs.filter(({ to }) => clusters.has(to));
  for (const pair of pairs.filter((one) => !known.includes(one)))
    operator.report(pair, `not compared: the configuration has no cluster with the name ${pair.to}`);
  if (known.length === 0) return 'cannotTell';
  return withSpool(known, (spool) =>
    verifyEach(operator, known, {
      unit: 'partition',
      async compare({ from, to }, verification) {
        if (from === to) throw new Error(`${from} replicates to its own name: give each cluster its name in Pulsar`);
        const [source, destination] = [from, to].map((name) => clusters.get(name)) as [
          ReplicatedTopics,
          ReplicatedTopics,
        ];
        const senders = directions.flatMap((one) => (one.to === to ? one.from : []));
        return compareClassic(operator, { topic, from, to, source, destination }, senders, { ...verification, spool });
      },
      report(pair, result) {
        operator.report(pair, [...resultLines(result, pair, true)].join('; '), { ...result });
        for (const line of repairLines(operator, pair, result)) operator.report(pair, line);
      },
    }),
  );
}

/** Undefined if all these topics have an audit. */
export function auditAdvice({ config }: Session, jobs: readonly Job[]): string | undefined {
  if (jobs.every(({ topic }) => classicSettingsFor(config.classicTopics ?? new Map(), topic)?.audit)) return undefined;
  return 'verify sees only the messages that the clusters still store. To compare each one before it is deleted, set audit: true under classicTopics';
}
