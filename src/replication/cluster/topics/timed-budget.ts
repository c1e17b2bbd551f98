/** Measures for how long a budget holds back the re-batching for one peer. */
import type { GrantListener, RebatchBudget, RebatchCost } from '../../send-queue/index.js';

export class TimedBudget implements RebatchBudget {
  readonly #waiting = new Set<unknown>();
  #endedMs = 0;
  #sinceMs = 0;

  constructor(
    private readonly budget: RebatchBudget,
    private readonly clock: { readonly elapsedMs: number },
  ) {}

  get throttledMs(): number {
    return this.#endedMs + (this.#waiting.size > 0 ? this.clock.elapsedMs - this.#sinceMs : 0);
  }

  acquire(key: unknown, cost: RebatchCost, onGranted: GrantListener): void {
    if (this.#waiting.size === 0) this.#sinceMs = this.clock.elapsedMs;
    this.#waiting.add(key);
    this.budget.acquire(key, cost, onGranted);
  }

  /** A loop releases its request as soon as it is granted. */
  release(key: unknown): void {
    if (this.#waiting.delete(key) && this.#waiting.size === 0) this.#endedMs += this.clock.elapsedMs - this.#sinceMs;
    this.budget.release(key);
  }
}
