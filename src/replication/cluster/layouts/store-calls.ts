/** Calls the store for a few topics at a time, so that a change of many layouts cannot use up the connections of the host. */
import { inTransaction } from '../records.js';
import type { TopicReads, TopicWork } from '../store.js';
import type { LayoutsOptions } from './options.js';

const MAX_RUNNING = 4;
/** A call that takes this long gives up its place, so that a topic that hangs holds up no other. */
const SLOW_MS = 1_000;

export class StoreCalls {
  readonly #waiting = new Set<() => void>();
  readonly #running = new Set<() => void>();

  constructor(private readonly options: Pick<LayoutsOptions, 'store' | 'clock'>) {}

  read<Result>(name: string, work: (topic: TopicReads<unknown>) => Promise<Result>): Promise<Result> {
    return this.#call('the read of the layout', name, () => work(this.options.store.topic(name)));
  }

  write<Result>(name: string, work: TopicWork<unknown, Result>): Promise<Result> {
    return this.#call('the transaction for the layout', name, () => inTransaction(this.options.store, name, work));
  }

  #call<Result>(what: string, topic: string, work: () => Promise<Result>): Promise<Result> {
    const { clock } = this.options;
    return new Promise((resolve, reject) => {
      const start = () => {
        const leave = () => {
          this.#running.delete(start);
          this.#startNext();
        };
        void clock.sleep(SLOW_MS).then(leave);
        void clock.call(what, work, { topic }).then((outcome) => {
          leave();
          if ('value' in outcome) resolve(outcome.value);
          else reject(outcome.cause);
        });
      };
      this.#waiting.add(start);
      this.#startNext();
    });
  }

  #startNext(): void {
    for (const start of this.#waiting) {
      if (this.#running.size >= MAX_RUNNING) return;
      this.#waiting.delete(start);
      this.#running.add(start);
      start();
    }
  }
}
