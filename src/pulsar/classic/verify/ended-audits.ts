/** Removes or keeps what is left of the audits that the configuration no longer asks for. */

import { messageOf } from '../../../modules/errors.js';
import { type Condition, keptAuditConditions } from '../../../supervisor/core/health/index.js';
import { classicSettingsFor } from '../../../supervisor/core/selection/index.js';
import type { Fact } from '../../../supervisor/core/subscriptions/index.js';
import { type AuditRemains, judgeAuditRemoval } from '../decide/index.js';
import type { Context, ReplicatedTopic } from '../topics/index.js';
import { keepersOf } from '../topics/index.js';
import { readAuditRecord } from './audit-record.js';
import type { ClassicDirection } from './comparison.js';

export interface EndedAudit {
  readonly direction: ClassicDirection;
  readonly found: ReplicatedTopic;
  readonly selection: AuditRemains['selection'];
  /** True if the configuration still has the audit, but the direction is no longer replicated. All processes end it then. */
  readonly isSelected: boolean;
  /** True if the destination is known to have a record of the direction. */
  readonly isRecorded: boolean;
  /** Only the leader of the source removes anything. */
  readonly isLeader: boolean;
}

/** Returns the conditions of what stays, or undefined if nothing was left. Never rejects. */
export async function settleEndedAudit(ended: EndedAudit, context: Context): Promise<readonly Condition[] | undefined> {
  const { direction, found, selection, isSelected, isRecorded, isLeader } = ended;
  const { topic, from, to, destination } = direction;
  const hasSubscriptions = subscriptionsOf(direction, found);
  if (hasSubscriptions !== 'yes' && !isRecorded && selection !== 'ran') return undefined;
  const record = await readAuditRecord(destination.auditStore(topic, from), context.clock);
  const removal = judgeAuditRemoval({
    record: record.state,
    hasSubscriptions: found.failures.has(from) || found.failures.has(to) ? 'unknown' : hasSubscriptions,
    isWantedElsewhere: isSelected ? 'no' : isWantedElsewhere(direction, context),
    selection,
  });
  if (removal.type === 'keep') {
    const { difference, unverified } = record;
    const reason = isLeader && hasSubscriptions === 'yes' ? removal.reason : undefined;
    const findings = { ...(difference && { difference }), ...(unverified && { unverified }) };
    return [...keptAuditConditions({ topic, from, to, ...findings, reason })];
  }
  if (removal.type === 'nothingLeft') return undefined;
  try {
    if (isLeader) await remove(direction, found);
    return [];
  } catch (error) {
    const cause = `the subscriptions of an ended audit cannot be removed: ${messageOf(error)}`;
    return [{ code: 'auditStalled', place: { topic, cluster: from }, cause }];
  }
}

function subscriptionsOf(direction: ClassicDirection, { facts }: ReplicatedTopic): 'yes' | 'no' {
  const { source, destination } = keepersOf(direction);
  const has = facts.get(direction.from)?.keepers.has(source) || facts.get(direction.to)?.keepers.has(destination);
  return has ? 'yes' : 'no';
}

function isWantedElsewhere({ topic, from }: ClassicDirection, { clusters }: Context): Fact {
  const others = clusters.get(from)?.mirrors?.otherAudits();
  if (others === undefined) return 'unknown';
  if (others.some((entries) => entries && classicSettingsFor(entries, topic)?.audit)) return 'yes';
  return others.includes(undefined) ? 'unknown' : 'no';
}

/** The record goes last, because it shows the next attempt that the subscriptions belong to this installation. */
async function remove(direction: ClassicDirection, { facts }: ReplicatedTopic): Promise<void> {
  const { topic, from, to, source, destination } = direction;
  const names = keepersOf(direction);
  await source.release(topic, names.source, facts.get(from));
  await destination.release(topic, names.destination, facts.get(to));
  await destination.auditStore(topic, from).save(undefined);
}
