/**
 * Limits a kind of poll that each topic repeats, while the admin REST is busy. The polls of a thousand topics could otherwise fill its
 * queue for good, and the opening of a producer would wait there.
 */
import { backgroundTimer, ConcurrencyLimit } from '../../../platform/index.js';

const AT_ONCE = 4;
const CHECK_MS = 20;

interface Queue {
  readonly isBusy: boolean;
}

export class PollTurns {
  private readonly byCluster = new WeakMap<Queue, ConcurrencyLimit>();

  /** The turn is one of the first cluster. It ends with the poll, or as soon as none of the clusters is busy. */
  async run<T>(clusters: readonly [Queue, ...Queue[]], poll: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const turns = this.byCluster.get(clusters[0]) ?? new ConcurrencyLimit(AT_ONCE);
    this.byCluster.set(clusters[0], turns);
    const release = await turns.acquire(signal);
    const check = () => {
      if (clusters.some(({ isBusy }) => isBusy)) cancel = backgroundTimer(CHECK_MS, check);
      else release();
    };
    let cancel = backgroundTimer(CHECK_MS, check);
    try {
      return await poll();
    } finally {
      cancel();
      release();
    }
  }
}
