/**
 * Runs the transactions of this process that share a key one after the other, in the order of the calls. So those that wait hold
 * no connection, and on an optimistic storage they do not abort each other.
 */
import { after, deferred, systemRandom } from '../../platform/index.js';
import type { Clock } from '../../ports/index.js';

/** A transaction that has waited this long fails with the one before it. Otherwise, the time limits of a queue would add up. */
const LONG_WAIT_MS = 1_000;
/**
 * On an optimistic storage, a writer without a pause wins every conflict. So after this share of the transactions, their keys rest
 * for the time of three transactions, but at most for `maxMs`.
 */
const REST = { share: 1 / 32, transactions: 3, maxMs: 200 };

/** Resolves when a transaction has given up its keys, with its error if the storage has failed. */
type Turn = Promise<{ readonly error: unknown } | undefined>;

export class Turns {
  /** The last transaction that has asked for each key. */
  private readonly last = new Map<string, Turn>();

  constructor(
    private readonly clock: Clock,
    private readonly isOptimistic: boolean,
  ) {}

  async run(keys: readonly string[], transaction: () => Promise<void>): Promise<void> {
    const { clock } = this;
    const earlier = keys.flatMap((key) => this.last.get(key) ?? []);
    const turn = deferred<Awaited<Turn>>();
    for (const key of keys) this.last.set(key, turn.promise);
    const end = (failure?: Awaited<Turn>) => {
      for (const key of keys) if (this.last.get(key) === turn.promise) this.last.delete(key);
      turn.resolve(failure);
    };
    const askedAtMs = clock.now();
    try {
      const failure = earlier.length === 0 ? undefined : (await Promise.all(earlier)).find(Boolean);
      const startMs = clock.now();
      if (failure !== undefined && startMs - askedAtMs >= LONG_WAIT_MS) throw failure.error;
      await transaction();
      const restMs = Math.min(REST.maxMs, REST.transactions * (clock.now() - startMs));
      if (this.isOptimistic && restMs > 0 && systemRandom.next() < REST.share) after(clock, restMs, () => end());
      else end();
    } catch (error) {
      end({ error });
      throw error;
    }
  }
}
