/** A limit on re-batching that runs on the clock of the host. */

import { checkFunction, checkObject } from '../../modules/errors.js';
import { RateLimit, type RateLimitEffect } from '../../modules/rate-limit/index.js';
import { TICK_MS } from '../../modules/tasks/index.js';
import type { GrantListener, RebatchBudget, RebatchCost, Wait } from '../send-queue/index.js';
import type { BudgetUse, ObservedBudget } from './metrics.js';
import type { Now } from './options.js';

/** The rates of a `RateBudget`, and its clock. A rate must be at least 1, and has no limit by default. */
export interface RateBudgetOptions {
  readonly bytesPerSecond?: number | undefined;
  readonly messagesPerSecond?: number | undefined;
  readonly wait: Wait;
  readonly now: Now;
}

/** The `budget` of `replicateCluster`: it limits the bytes and messages that are re-batched in a second. Segments take turns. */
export class RateBudget implements RebatchBudget, ObservedBudget {
  readonly #options: RateBudgetOptions;
  readonly #limit: RateLimit;
  readonly #waiting = new Map<unknown, GrantListener>();
  /** The time of the limit. It never goes back, because a clock that is set back would stop all re-batching for that long. */
  #elapsedMs = 0;
  #lastNowMs: number;
  #isSleeping = false;

  /** Throws `invalidArgument` for an invalid option. */
  constructor(options: RateBudgetOptions) {
    checkObject('options', options);
    checkFunction('options.wait', options.wait);
    checkFunction('options.now', options.now);
    const { bytesPerSecond, messagesPerSecond } = options;
    this.#options = options;
    this.#limit = new RateLimit({ bytesPerSecond, messagesPerSecond }, this.#elapsedMs);
    this.#lastNowMs = options.now();
  }

  acquire(key: unknown, cost: RebatchCost, onGranted: GrantListener): void {
    const effects = this.#limit.acquire(key, cost, this.#advance());
    this.#waiting.set(key, onGranted);
    this.#perform(effects);
  }

  release(key: unknown): void {
    this.#waiting.delete(key);
    this.#perform(this.#limit.release(key, this.#advance()));
  }

  report(): BudgetUse {
    return { utilisation: this.#limit.report(this.#advance()).utilisation };
  }

  #advance(): number {
    const nowMs = this.#options.now();
    this.#elapsedMs += Math.max(0, nowMs - this.#lastNowMs);
    this.#lastNowMs = nowMs;
    return this.#elapsedMs;
  }

  #perform(effects: readonly RateLimitEffect[]): void {
    for (const effect of effects) {
      if (effect.type === 'granted') this.#waiting.get(effect.key)?.();
      // One sleep suffices, because the limit never asks for an earlier time than before.
      else if (!this.#isSleeping) void this.#sleepTowards(effect.atMs);
    }
  }

  /** It sleeps for at most one tick, because a long timer would keep the host's process alive after the end of the replication. */
  async #sleepTowards(goalMs: number): Promise<void> {
    const atMs = Math.min(goalMs, this.#elapsedMs + TICK_MS);
    this.#isSleeping = true;
    try {
      await this.#options.wait(atMs - this.#elapsedMs);
    } catch {
      // A `wait` can reject at a shutdown. The replication reports a failure of its own `wait`, and no segment must wait for ever.
    }
    this.#isSleeping = false;
    this.#elapsedMs = Math.max(this.#advance(), atMs);
    this.#perform(this.#limit.tick(this.#elapsedMs));
  }
}
