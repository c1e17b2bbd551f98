/** The problems of an audit that no longer runs, and whose subscriptions or findings are kept. */
import { auditConditions } from './conditions.js';
import type { Condition, DirectionAudit } from './types.js';

export interface KeptAudit extends Pick<DirectionAudit, 'topic' | 'from' | 'to' | 'difference' | 'unverified'> {
  /** Absent if the clusters have no subscription of the audit. */
  readonly reason?: 'finding' | 'otherProcess' | 'otherInstallation' | 'unlisted' | 'unknown' | undefined;
}

const REASONS = {
  finding: {
    why: 'it has a finding that is neither repaired nor accepted',
    remedy: 'set audit for the topic again, and repair it. Or give the finding up with isthmus accept-loss',
  },
  otherProcess: {
    why: 'another running process has it in its configuration',
    remedy: 'give all processes the same file',
  },
  otherInstallation: {
    why: 'this state namespace has no record of it, so it may belong to another installation',
    remedy:
      'if another installation audits the topic, give this one its own subscriptionPrefix, unless it has topics, moves or audits. If the other installation is gone, run isthmus end for the topic',
  },
  unlisted: {
    why: 'the configuration does not have the topic at all, which can be a typo',
    remedy: 'set audit for the topic again, or end its audit for good',
  },
  unknown: {
    why: 'a cluster, the record of the audit, or the configuration of another process cannot be read',
    remedy: 'check that both clusters answer, and that all processes have this version',
  },
} as const;

export function* keptAuditConditions(kept: KeptAudit): Iterable<Condition> {
  const { topic, from, to, reason } = kept;
  for (const { command, ...condition } of auditConditions(topic, kept)) {
    // A repair uses the findings only if its configuration has the audit.
    if (condition.code === 'copiesDiffer') yield { ...condition, remedy: REASONS.finding.remedy };
    else yield { ...condition, ...(command && { command }) };
  }
  if (reason === undefined) return;
  const { why, remedy } = REASONS[reason];
  yield {
    code: 'auditNotSelected',
    place: { topic, from, to },
    cause: `this process does not run the audit, so the backlogs of its subscriptions can grow. They stay, because ${why}`,
    remedy,
    ...(reason === 'unlisted' && { command: ['end', topic, '--cluster', from, '--to', to] }),
  };
}
