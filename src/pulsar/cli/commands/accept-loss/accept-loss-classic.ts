/** `accept-loss` of the classic topics that have an audit or its findings, or whose mirrors have given messages up. */

import { messageOf } from '../../../../modules/errors.js';
import { systemClock } from '../../../../platform/index.js';
import { messagesIn } from '../../../../supervisor/core/comparison/index.js';
import { givenUpCondition } from '../../../../supervisor/core/health/index.js';
import { classicSettingsFor } from '../../../../supervisor/core/selection/index.js';
import type { AuditStore } from '../../../../supervisor/ports/index.js';
import type { AcceptableLoss } from '../../../adapter/state/index.js';
import { AuditedGaps } from '../../../classic/repair/index.js';
import { classicNames } from '../../../classic/topics/index.js';
import { unverifiedIn } from '../../../classic/verify/index.js';
import type { Job } from '../../jobs.js';
import { Operator } from '../../operate/operator.js';
import type { Session } from '../../operate/session.js';
import { plural } from '../../status/index.js';
import { namedAmong } from '../../targets.js';
import type { ClassicJobs } from '../verify/verify-classic.js';

type Pair = { readonly from: string; readonly to: string };
type MirrorLoss = AcceptableLoss & { readonly to: string };

export async function classicLossJobs(session: Session): Promise<ClassicJobs> {
  const entries = session.config.classicTopics ?? new Map();
  const listed = await classicNames(session.classicClusters, entries.keys());
  const failures = new Map(listed.failures);
  const losses: MirrorLoss[] = [];
  // The session has just read the state topics, and reports those that have not answered.
  for (const [to, { state }] of session.clusters) {
    try {
      losses.push(...state.mirrors.acceptable().map((one) => ({ ...one, to })));
    } catch (error) {
      failures.set(to, messageOf(error));
    }
  }
  // A finding outlasts the setting `audit`.
  const stored = [...session.classicClusters.values()].flatMap((cluster) => cluster.storedAudits());
  const recorded = new Set(stored.map(({ topic }) => topic));
  const isAudited = (topic: string) => recorded.has(topic) || Boolean(classicSettingsFor(entries, topic)?.audit);
  const isSynced = (topic: string) => Boolean(classicSettingsFor(entries, topic)?.subscriptions?.length);
  const watched = listed.topics.filter((topic) => isAudited(topic) || isSynced(topic));
  const topics = new Set([...watched, ...recorded, ...losses.map(({ loss }) => loss.topic)]);
  return {
    jobs: namedAmong(session.call, [...topics]).map((topic) => ({
      topic,
      run: (report) => acceptTopic(new Operator(session, topic, report), losses, isAudited(topic)),
    })),
    leftOut: Array.from(failures, ([cluster, why]) => `classic topics on ${cluster} are left out: ${why}`),
  };
}

async function acceptTopic(
  operator: Operator,
  losses: readonly MirrorLoss[],
  isAudited: boolean,
): ReturnType<Job['run']> {
  const { session, operation, signal } = operator;
  const { topic } = operation;
  const isNamed = (from: string, to: string) => (operation.cluster ?? from) === from && (operation.to ?? to) === to;
  const accepted: boolean[] = [];
  for (const loss of losses.filter((one) => one.loss.topic === topic && isNamed(one.loss.from, one.to))) {
    await acceptGivenUp(operator, loss);
    accepted.push(true);
  }
  for (const [from, source] of isAudited ? session.classicClusters : []) {
    for (const [to, destination] of session.classicClusters) {
      if (from === to || !isNamed(from, to)) continue;
      const audit = await AuditedGaps.load({ topic, from, to, source, destination }, { clock: systemClock, signal });
      if (audit.description !== undefined) accepted.push(await accept(operator, { from, to }, audit));
      if (await acceptUnverified(operator, { from, to }, destination.auditStore(topic, from))) accepted.push(true);
    }
  }
  if (accepted.length > 0) return accepted.includes(false) ? 'failed' : 'done';
  operator.log(`${topic}: there is no loss to accept`);
  return 'unchanged';
}

async function acceptGivenUp(operator: Operator, { to, loss, accept }: MirrorLoss): Promise<void> {
  const { isDryRun, session } = operator;
  const { topic, from } = loss;
  const { state } = operator.cluster(to);
  if (!isDryRun) {
    await accept();
    session.announce(state, { command: 'accept-loss', topic, from, to });
  }
  const report = givenUpCondition(to, loss).cause;
  operator.report({ from, to }, `${isDryRun ? 'would accept' : 'accepted'}: ${report}`, { report });
}

/** Returns false if the audit has no such report. */
async function acceptUnverified(operator: Operator, pair: Pair, store: AuditStore): Promise<boolean> {
  const { isDryRun, session, operation } = operator;
  const unverified = await unverifiedIn(store, systemClock);
  if (unverified === undefined) return false;
  if (!isDryRun) {
    await unverified.accept();
    session.announce(operator.cluster(pair.to).state, { command: 'accept-loss', topic: operation.topic, ...pair });
  }
  const report = unverified.cause;
  operator.report(pair, `${isDryRun ? 'would accept' : 'accepted'}: ${report}`, { report });
  return true;
}

/** Messages that can still be repaired are deleted afterwards, so that needs a confirmation. Returns false without it. */
async function accept(operator: Operator, pair: Pair, audit: AuditedGaps): Promise<boolean> {
  const {
    isDryRun,
    output,
    operation: { topic },
  } = operator;
  const { from, to } = pair;
  const report = audit.description;
  const kept = messagesIn((await audit.withStates()).filter(({ state }) => state !== 'deleted'));
  const has = `${from} still has ${plural(kept, 'message')} that ${to} lacks`;
  if (
    kept > 0 &&
    !isDryRun &&
    !(await output.confirm(`${topic}: ${has}. Give up the repair, and let ${from} delete them?`))
  ) {
    const repair = operator.suggest(['verify', topic, '--cluster', from, '--to', to, '--repair']);
    operator.report(pair, `not accepted: ${has}. Add --yes to give them up, or send them again: ${repair}`, {
      report,
      kept,
      isChanged: false,
    });
    return false;
  }
  if (!isDryRun) {
    await audit.accept();
    operator.session.announce(operator.cluster(to).state, { command: 'accept-loss', topic, from, to });
  }
  const effect = kept > 0 ? `; ${from} may then delete ${plural(kept, 'missing message')}` : '';
  operator.report(pair, `${isDryRun ? 'would accept' : 'accepted'}: ${report}${effect}`, { report, kept });
  return true;
}
