/**
 * Spreads the start of many topics over time. If thousands start at once, their requests time out and are repeated, and the topics
 * that wait keep polling. The work then grows with the square of their number.
 */
import { ConcurrencyLimit, callHost, sleepOrAbort } from '../../../platform/index.js';
import type { Clock, SupervisedCluster } from '../../ports/index.js';

/** This many topics start at once. Each later one takes the turn of one before it. */
const AT_ONCE = 32;
const CHECK_MS = 50;
/** The process is busy if a timer is later than this, in milliseconds. */
const LATE_MS = 25;
/** The longest turn, in milliseconds. So topics start even if the process or the cluster is always busy. */
const MAX_TURN_MS = { process: 5_000, cluster: 30_000 };

/** Resolves when a topic may start. Rejects if the signal aborts before that. */
export type Admission = (signal: AbortSignal) => Promise<void>;

export function admissionsOf(clusters: readonly SupervisedCluster[], clock: Clock): ReadonlyMap<string, Admission> {
  const paced = clusters.filter((cluster) => cluster.isBusy !== undefined);
  return new Map(paced.map((cluster) => [cluster.name, admissionOf(cluster, clock)]));
}

export function admissionOf(cluster: Pick<SupervisedCluster, 'isBusy'>, clock: Clock): Admission {
  const turns = new ConcurrencyLimit(AT_ONCE);
  const untilCalm = async (signal: AbortSignal) => {
    const begunAtMs = clock.now();
    while (!signal.aborted) {
      const dueMs = clock.now() + CHECK_MS;
      await sleepOrAbort(clock, CHECK_MS, signal);
      const isLate = clock.now() - dueMs > LATE_MS;
      const isBusy = callHost('isBusy', () => cluster.isBusy?.()) === true;
      if (clock.now() - begunAtMs >= (isBusy ? MAX_TURN_MS.cluster : isLate ? MAX_TURN_MS.process : 0)) return;
    }
  };
  return async (signal) => {
    const release = await turns.acquire(signal);
    void untilCalm(signal).finally(release);
  };
}
