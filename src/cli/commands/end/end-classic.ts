/** `end` of the classic topics that Pulsar's own replicator copies. */

import { type ClassicEndStep, type ClassicRemains, classicRemains, endClassic } from '../../../classic/index.js';
import { classicNames } from '../../../classic/topics/index.js';
import { messageOf } from '../../../core/errors.js';
import { classicSettingsFor, isPattern, namespaceOf } from '../../../core/selection/index.js';
import { ConcurrencyLimit } from '../../../platform/index.js';
import { STILL_SELECTED } from '../../../runtime/operations/index.js';
import { type Job, NotApplicable } from '../../jobs.js';
import { Operator } from '../../operate/operator.js';
import type { Session } from '../../operate/session.js';
import { namedAmong, namesPattern } from '../../targets.js';
import type { ClassicJobs } from '../verify/verify-classic.js';

const AT_ONCE = 8;

/** Finds the named topics that have subscriptions of the audit, or mirrors that isthmus has created. */
export async function classicEndJobs(session: Session): Promise<ClassicJobs> {
  const { call, config, classicClusters } = session;
  const { topic: name = '' } = call;
  // Only an admin may list namespaces, so a pattern over several covers those under `classicTopics`.
  const configured = Array.from(config.classicTopics?.keys() ?? [], (pattern) => `${namespaceOf(pattern)}/*`);
  const patterns = isPattern(namespaceOf(name)) ? configured : [name];
  const listed = namesPattern(call) ? await classicNames(classicClusters, patterns) : undefined;
  const failures = new Map(listed?.failures);
  const jobOf = async (topic: string): Promise<Job | []> => {
    // Only a move can have a classic source.
    if (session.topics.get(topic)?.every(({ as }) => as === undefined)) return [];
    // Without a cursor there is nothing to remove, and a broker would delete the topic after loading it.
    const [holder, other] = listed?.holders.get(topic) ?? [];
    if (other === undefined && (await holder?.storedCursors(topic).catch(() => undefined)) === 0) return [];
    const found = new Map<string, ClassicRemains>();
    for (const [cluster, ports] of classicClusters) {
      try {
        const followed = session.clusters.get(cluster)?.followedTopic?.(topic);
        const remains = followed && (await classicRemains(topic, ports, followed));
        if (remains !== undefined) found.set(cluster, remains);
      } catch (error) {
        failures.set(cluster, messageOf(error));
      }
    }
    if (![...found.values()].some(({ facts, mirrors }) => facts.keepers.size + mirrors.length > 0)) return [];
    return { topic, run: (report) => end(new Operator(session, topic, report), found) };
  };
  const turns = new ConcurrencyLimit(AT_ONCE);
  const jobs = await Promise.all(
    namedAmong(call, listed?.topics ?? [name]).map((topic) => turns.run(() => jobOf(topic))),
  );
  const leftOut = Array.from(failures, ([cluster, why]) => `classic topics on ${cluster} are left out: ${why}`);
  return { jobs: jobs.flat(), leftOut };
}

async function end(operator: Operator, found: ReadonlyMap<string, ClassicRemains>): ReturnType<Job['run']> {
  const { config, isDryRun, output } = operator;
  const { topic, lost, cluster: source, to: destination } = operator.operation;
  const steps = endClassic(found, {
    ...{ topic, lost, isDryRun, confirm: output.confirm },
    settings: classicSettingsFor(config.classicTopics ?? new Map(), topic) ?? {},
    isNamed: ({ from, to }) => (source ?? from) === from && (destination ?? to) === to,
  });
  let outcome: 'done' | 'failed' | undefined;
  for await (const step of steps) {
    operator.report(step, textOf(step, isDryRun), { ...step });
    outcome = step.type === 'mirrorKept' && step.reason === 'unconfirmed' ? 'failed' : (outcome ?? 'done');
  }
  if (outcome !== undefined) return outcome;
  // The end of a move must not fail because the topic is also under `classicTopics`.
  if (operator.session.topics.has(topic)) return 'unchanged';
  throw new NotApplicable(
    (source ?? destination) === undefined ? STILL_SELECTED : `nothing is left in that direction, or ${STILL_SELECTED}`,
  );
}

function textOf(step: ClassicEndStep, isDryRun: boolean): string {
  const removed = isDryRun ? 'would remove' : 'removed';
  if (step.type === 'auditRemoved') return `${removed} the subscription of the audit on ${step.cluster}`;
  if (step.type === 'mirrorRemoved') return `${removed} the unused mirror ${step.subscription} on ${step.cluster}`;
  const reasons = {
    used: 'consumers have used it',
    activeMissing: `the topic on ${step.from} cannot be read, and a failover needs it`,
    unconfirmed: 'the brokers no longer show whether consumers have used it. If none has, add --yes',
  };
  return `the subscription ${step.subscription} stays on ${step.cluster}, because ${reasons[step.reason]}`;
}
