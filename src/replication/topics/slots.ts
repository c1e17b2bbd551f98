/** Limits how many calls of the store run at a time. */
import type { ClusterClock } from '../clock.js';

const MAX_CALLS = 32;
/** A slower call gives up its slot, so that calls that hang cannot hold up all others. */
const PATIENCE_MS = 500;

export class Slots {
  readonly #running = new Set<{ readonly sinceMs: number }>();
  readonly #waiting = new Set<() => void>();

  constructor(private readonly clock: ClusterClock) {}

  /** After the end of the replication, no call starts. */
  run<Value>(work: () => Promise<Value> | Value): Promise<Value> {
    return new Promise((resolve, reject) => {
      this.#waiting.add(() => this.#occupy(work).then(resolve, reject));
      this.#startCalls();
    });
  }

  tick(): void {
    for (const call of this.#running) {
      if (this.clock.nowMs - call.sinceMs >= PATIENCE_MS) this.#running.delete(call);
    }
    this.#startCalls();
  }

  async #occupy<Value>(work: () => Promise<Value> | Value): Promise<Value> {
    const call = { sinceMs: this.clock.nowMs };
    this.#running.add(call);
    try {
      // A host that throws at once must not start the next call within this one.
      await undefined;
      return await work();
    } finally {
      this.#running.delete(call);
      this.#startCalls();
    }
  }

  #startCalls(): void {
    for (const start of this.#waiting) {
      if (this.#running.size >= MAX_CALLS || this.clock.isOver) return;
      this.#waiting.delete(start);
      start();
    }
  }
}
