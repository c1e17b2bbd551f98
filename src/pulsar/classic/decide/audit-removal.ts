/**
 * Decides whether the subscriptions and the record of an audit may go, when the configuration no longer asks for that audit. The
 * configuration can have a typo, or belong to another installation, and the subscriptions can keep the only copies of messages.
 */
import type { ExpectedDirection } from '../../../supervisor/core/comparison/index.js';
import type { Fact } from '../../../supervisor/core/subscriptions/index.js';

/** `wait`: a cluster has not answered, so the direction stays as it is. */
export function auditStep(isAudited: boolean, { type }: ExpectedDirection): 'run' | 'wait' | 'end' {
  if (!isAudited || type === 'notApplicable') return 'end';
  return type === 'notChecked' ? 'wait' : 'run';
}

/** What is left of the audit of one direction. */
export interface AuditRemains {
  /** The record in the state namespace of this installation. With `finding`, it has a finding that is not repaired or accepted. */
  readonly record: 'unread' | 'absent' | 'clean' | 'finding';
  /** Whether one of the two clusters has a subscription of the audit. `unknown` if one of them has not answered. */
  readonly hasSubscriptions: Fact;
  /** Whether the configuration of another running process asks for the audit. */
  readonly isWantedElsewhere: Fact;
  /** `ran`: this process has run the audit. `listed`: the configuration or a command names the topic without an audit. */
  readonly selection: 'ran' | 'listed' | 'unlisted';
}

export type AuditKeptReason = 'finding' | 'otherProcess' | 'otherInstallation' | 'unlisted' | 'unknown';

export type AuditRemoval =
  { readonly type: 'nothingLeft' | 'remove' } | { readonly type: 'keep'; readonly reason: AuditKeptReason };

const keep = (reason: AuditKeptReason): AuditRemoval => ({ type: 'keep', reason });

export function judgeAuditRemoval(remains: AuditRemains): AuditRemoval {
  const { record, hasSubscriptions, isWantedElsewhere, selection } = remains;
  if (record === 'finding') return keep('finding');
  if (record === 'absent' && hasSubscriptions === 'no') return { type: 'nothingLeft' };
  if (isWantedElsewhere === 'yes') return keep('otherProcess');
  if (record === 'unread' || hasSubscriptions === 'unknown' || isWantedElsewhere === 'unknown') return keep('unknown');
  // A comparison creates its subscriptions before it stores the first record.
  if (selection === 'ran' || hasSubscriptions === 'no') return { type: 'remove' };
  if (record === 'absent') return keep('otherInstallation');
  return selection === 'listed' ? { type: 'remove' } : keep('unlisted');
}
