/** One call of the host that waits. It ends with its result, with its signal, or with the replication. */
import { checkSignal, IsthmusError } from '../../../modules/errors.js';
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { ClusterClock, ReportFacts } from '../clock.js';
import type { WaitOptions } from '../replication.js';

interface Watched {
  watchers: Set<() => void> | undefined;
}

/** After its end, no wait of an errand resolves, so its work stops where it is. */
export class Errand {
  #isOver = false;
  /** Each function ends one watch. */
  readonly #watches = new Set<() => void>();

  private constructor(private readonly clock: ClusterClock) {}

  static async run(
    clock: ClusterClock,
    { signal }: WaitOptions,
    work: (errand: Errand) => Promise<void>,
  ): Promise<void> {
    checkSignal(signal);
    const errand = new Errand(clock);
    try {
      const aborted = signal === undefined ? [] : [errand.#rejectOnAbort(signal)];
      await clock.untilEnd(Promise.race([...aborted, work(errand)]));
    } finally {
      errand.#isOver = true;
      for (const unwatch of errand.#watches) unwatch();
    }
  }

  follow<Value>(work: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      work.then((value) => this.#isOver || resolve(value), reject);
    });
  }

  /** Tests the condition at each tick. */
  async poll(holds: () => boolean): Promise<void> {
    while (!holds()) await this.follow(this.clock.sleep(TICK_MS));
  }

  backOff(failures: number): Promise<void> {
    return this.follow(this.clock.backOff(failures));
  }

  /** Tests the condition after each change of a pair. */
  async watch(pair: Watched, holds: () => boolean): Promise<void> {
    await this.find(pair, () => (holds() ? true : undefined));
  }

  /** Calls `look` after each change of a pair, and resolves with its first result. */
  find<Value>(pair: Watched, look: () => Value | undefined): Promise<Value> {
    return new Promise((resolve) => {
      if (this.#isOver) return;
      const test = (): void => {
        const value = look();
        if (value === undefined) return;
        unwatch();
        resolve(value);
      };
      const unwatch = (): void => {
        this.#watches.delete(unwatch);
        pair.watchers?.delete(test);
        if (pair.watchers?.size === 0) pair.watchers = undefined;
      };
      this.#watches.add(unwatch);
      pair.watchers = (pair.watchers ?? new Set()).add(test);
      test();
    });
  }

  /** Calls a store until it succeeds. */
  async insist<Value>(name: string, work: () => Promise<Value>, place: ReportFacts): Promise<Value> {
    const unlessOver = async () => (this.#isOver ? undefined : { value: await work() });
    const result = await this.follow(this.clock.insist(name, unlessOver, place));
    return result?.value as Value;
  }

  async #rejectOnAbort(signal: { readonly aborted: boolean }): Promise<never> {
    await this.poll(() => signal.aborted);
    throw 'reason' in signal ? signal.reason : new IsthmusError('invalidOperation', 'the signal has aborted the wait');
  }
}
