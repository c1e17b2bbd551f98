/**
 * Spreads the start of many topics over time. If thousands start at once, their requests time out and are repeated, and the topics
 * that wait keep polling. The work then grows with the square of their number.
 */
import { ConcurrencyLimit, callHost, sleepOrAbort } from '../../platform/index.js';
import type { Clock, SupervisedCluster } from '../../ports/index.js';

/** This many topics start at once. Each later one takes the turn of one before it. */
const AT_ONCE = 32;
const CHECK_MS = 50;
/** The process is busy if a timer is later than this, in milliseconds. */
const LATE_MS = 25;
/** The longest turn, in milliseconds. So topics start even if the process or the cluster is always busy. */
const MAX_TURN_MS = { process: 5_000, cluster: 30_000 };

export function admissionsOf(clusters: readonly SupervisedCluster[], clock: Clock): ReadonlyMap<string, Admission> {
  const paced = clusters.filter((cluster) => cluster.isBusy !== undefined);
  const isBusy = (cluster: SupervisedCluster) => callHost('isBusy', () => cluster.isBusy?.()) === true;
  return new Map(paced.map((cluster) => [cluster.name, new Admission(clock, () => isBusy(cluster))]));
}

export class Admission {
  private readonly turns = new ConcurrencyLimit(AT_ONCE);

  constructor(
    private readonly clock: Clock,
    /** Returns true while requests wait for the cluster. */
    private readonly isClusterBusy: () => boolean,
  ) {}

  /** Resolves when a topic may start. Rejects if the signal aborts before that. */
  async admit(signal: AbortSignal): Promise<void> {
    const release = await this.turns.acquire(signal);
    void this.untilCalm(signal).finally(release);
  }

  private async untilCalm(signal: AbortSignal): Promise<void> {
    const { clock } = this;
    const begunAtMs = clock.now();
    while (!signal.aborted) {
      const dueMs = clock.now() + CHECK_MS;
      await sleepOrAbort(clock, CHECK_MS, signal);
      const isLate = clock.now() - dueMs > LATE_MS;
      const limitMs = this.isClusterBusy() ? MAX_TURN_MS.cluster : isLate ? MAX_TURN_MS.process : 0;
      if (clock.now() - begunAtMs >= limitMs) return;
    }
  }
}
