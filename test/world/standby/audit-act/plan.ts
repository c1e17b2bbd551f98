/** Draws the audit's act: an ending in which the source loses messages under the audit, or the file has a typo, or both. */
import type { Dice } from '../../machine/dice.js';
import type { Drop } from '../dropped-backlog.js';
import { TYPOS, type Typo } from '../typo.js';

export interface AuditAct {
  /** How `a` drops the backlog of its replicator to `b`. Without it, the topic stays healthy. */
  readonly drop?: Drop | undefined;
  /** If true, the last lost messages are in the open ledger, so the source still has them. */
  readonly keepsLast?: boolean;
  /** It comes after the status has shown the loss. */
  readonly typo?: (Typo & { readonly seconds: number }) | undefined;
  /** How long the operator ignores the problem. */
  readonly ignoredSeconds: number;
}

export function drawAuditAct(dice: Dice): AuditAct {
  const drop = dice.pick([undefined, 'replicator', 'replicator', 'cleared', 'expired'] as const);
  const typo = { ...dice.pick(TYPOS), seconds: dice.pick([5, 20, 70]) };
  const hasTypo = dice.chance(drop === 'replicator' ? 0.8 : 0.5) || drop === undefined;
  return { drop, keepsLast: dice.chance(0.5), typo: hasTypo ? typo : undefined, ignoredSeconds: dice.int(0, 60) };
}
