/** Reads what the stored record of an audit has found, also if no auditor runs. */

import { messageOf } from '../../../modules/errors.js';
import type { DirectionAudit } from '../../../supervisor/core/health/index.js';
import type { AuditStore, Clock } from '../../../supervisor/ports/index.js';
import {
  changeFindings,
  loadProgress,
  openFindings,
  openUnverified,
  timeOfDay,
} from '../../../supervisor/runtime/audit/index.js';
import type { AuditRemains } from '../decide/index.js';

export interface AuditRecord extends Pick<DirectionAudit, 'difference' | 'unverified'> {
  readonly state: AuditRemains['record'];
  /** Why the state is `unread`. */
  readonly failure?: string;
}

/** Never rejects. */
export async function readAuditRecord(store: AuditStore, clock: Clock): Promise<AuditRecord> {
  try {
    const progress = await loadProgress(store);
    if (progress === undefined) return { state: 'absent' };
    const findings = openFindings(progress, timeOfDay(clock));
    return { state: (findings.difference ?? findings.unverified) ? 'finding' : 'clean', ...findings };
  } catch (error) {
    return { state: 'unread', failure: messageOf(error) };
  }
}

/** The report of messages that the source has deleted before their comparison. `accept` leaves a later report open. */
export async function unverifiedIn(store: AuditStore, clock: Clock) {
  const progress = await loadProgress(store);
  const shown = progress && openUnverified(progress, timeOfDay(clock));
  if (shown === undefined) return undefined;
  const accept = () =>
    changeFindings(store, clock, ({ unverified }) =>
      unverified?.atMs === shown.atMs ? { unverified: undefined } : {},
    );
  return { cause: shown.cause, atMs: shown.atMs, accept };
}
