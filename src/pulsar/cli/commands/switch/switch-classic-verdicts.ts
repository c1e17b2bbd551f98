/** Decides what the result of a switch of a classic topic means for the operator. */
import type { ClassicSwitchResult } from '../../../classic/sync/index.js';

export interface SwitchFacts {
  readonly result: ClassicSwitchResult;
  readonly isDryRun: boolean;
  readonly isForced: boolean;
  /** True if the destination did not have the subscription before the command. */
  readonly lacksSubscription: boolean;
}

/** The messages that consumers would miss, repeat and skip if they continued on the destination without a switch. */
export function forecastFailover({ result, lacksSubscription }: SwitchFacts): ClassicSwitchResult['failover'] {
  // By default, a consumer creates a missing subscription at the latest position.
  const unsubscribed = lacksSubscription ? Math.max(0, result.remaining - result.unproven) : 0;
  return { ...result.failover, skipped: result.failover.skipped + unsubscribed };
}

/** True if only the operator's confirmation was missing. A switch that would miss messages is refused for that reason instead. */
export function isUnconfirmed({ result, isDryRun, isForced }: SwitchFacts): boolean {
  return !isDryRun && !result.isApplied && (result.notDelivered === 0 || isForced);
}

export function judgeDryRun(facts: SwitchFacts): 'cannotTell' | 'different' | 'unchanged' | 'done' {
  const { result, isForced, lacksSubscription } = facts;
  if (!isForced && result.lacksPositions) return 'cannotTell';
  if (!isForced && (result.lost > 0 || lacksSubscription)) return 'different';
  const changes = result.acknowledged + result.notDelivered + result.failover.repeated;
  return changes === 0 && !lacksSubscription ? 'unchanged' : 'done';
}
