import type { CheckClass, CheckWarning, MemberReport } from '../machine/index.js';

/** The part of a member's check that an answer shows. */
export interface ShownReport extends Partial<MemberReport> {
  readonly member: string;
}

/** The result of changing or testing a replication link, with the HTTP status that an API should return. */
export type LinkAnswer =
  | {
      readonly type: 'done';
      readonly status: 200 | 201;
      /** The target topic's ID; empty if the server has no topic IDs. Omitted unless a host allowlist is configured. */
      readonly targetId?: string;
      readonly warnings: readonly CheckWarning[];
      readonly reports: readonly ShownReport[];
    }
  | LinkRefusal;

/** Why a change to a remote or replication link was refused: the requirement that a cluster member does not meet. */
export type RuleClass = 'old_release' | 'node_insecure' | 'hop_unencrypted' | 'key_missing' | 'unreadable';

/** Why a request about a replication link was refused. */
export interface LinkRefusal {
  readonly type: 'refused';
  readonly status: number;
  /** A text for operators, without URLs and addresses. */
  readonly reason: string;
  readonly class?: CheckClass | RuleClass;
  /** The cluster members that caused the refusal, by failing a check or not meeting a requirement. */
  readonly members?: readonly string[];
  readonly retryAfterMs?: number;
  readonly reports?: readonly ShownReport[];
}

export const DONE = { type: 'done', status: 200, warnings: [], reports: [] } as const;

export function refused(status: number, reason: string): LinkRefusal {
  return { type: 'refused', status, reason };
}
