/** Decides what the follower reads from one cluster before it starts the rounds from that cluster. */
import { CALM_EVERY, ROUND_MS } from './sync-pace.js';

/**
 * Statistics cost a broker much, so in a steady state only one of this many rounds asks for them. The standby's show a new role too, so
 * the active cluster of a calm topic is asked less often.
 */
export const STATISTICS_EVERY = { usual: CALM_EVERY, calmActive: 5 * CALM_EVERY };
export const SLOW_ROUND_MS = 15_000;

/** The rounds of a direction from or to the watched cluster. They read that cluster too. */
export interface NearbyRounds {
  readonly attendedAtMs: number;
  readonly isRunning: boolean;
  /** True if the watched cluster is the standby of this direction. */
  readonly isToCluster: boolean;
}

export interface WatchFacts {
  readonly nowMs: number;
  /** Rises by one with each round. */
  readonly count: number;
  readonly isCalm: boolean;
  /** True if this process leads any cluster of the topic. */
  readonly isLeading: boolean;
  /** True if consumers on a standby block its acknowledgements. Their next step must be noticed soon. */
  readonly isBlocked: boolean;
  /** True if the last reading of the cluster has failed. */
  readonly hasFailed: boolean;
  readonly checkedAtMs: number;
  readonly rounds: readonly NearbyRounds[];
}

export interface WatchPlan {
  /** `first`: the statistics must have arrived before the roles are refreshed. */
  readonly statistics: 'first' | 'concurrently' | 'none';
  readonly refreshesRoles: boolean;
}

/** Returns undefined if a calm topic skips this round. */
export function planWatch(facts: WatchFacts): WatchPlan | undefined {
  const { count, isCalm, isLeading, isBlocked, hasFailed } = facts;
  if (isCalm && count % CALM_EVERY > 0) return undefined;
  if (isLeading && isBlocked) return { statistics: 'first', refreshesRoles: true };
  const attending = facts.rounds.filter((one) => attends(one, facts));
  const isAttended = !hasFailed && attending.length > 0;
  const every = STATISTICS_EVERY[isCalm && isAttended ? 'calmActive' : 'usual'];
  // A calm round asks for the statistics of its standby itself.
  const isReadByRound = isCalm && attending.some(({ isToCluster }) => isToCluster);
  return {
    statistics: count % every === 0 && !isReadByRound ? 'concurrently' : 'none',
    refreshesRoles: isLeading && !isAttended,
  };
}

function attends({ attendedAtMs, isRunning }: NearbyRounds, { nowMs, isCalm, checkedAtMs }: WatchFacts): boolean {
  if (nowMs - attendedAtMs < ((isCalm ? CALM_EVERY : 1) + 0.5) * ROUND_MS) return true;
  // A slow round counts too for a while, because more requests would slow busy brokers further.
  return isRunning && nowMs - checkedAtMs < SLOW_ROUND_MS;
}
