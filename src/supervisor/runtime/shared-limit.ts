/** A rate limit that all replicators of a process share: either on re-batching, or on the traffic to one remote cluster. */

import {
  type Amount,
  RateLimit,
  type RateLimitEffect,
  type RateLimitReport,
  type RateLimitSettings,
} from '../../modules/rate-limit/index.js';
import { callHost, systemClock, Timer } from '../../platform/index.js';
import type { Clock } from '../ports/index.js';

/** A rate limit that replicators share: either on re-batching, or on the traffic to one remote cluster. */
export class SharedLimit {
  private readonly limit: RateLimit;
  private readonly waiting = new Map<unknown, () => void>();
  private readonly timer: Timer;
  /** Duration of the latest re-batching operation, in milliseconds. Set by the replicators that share this limit. */
  lastMs = 0;

  /** The optional parent limit `whole` is enforced in addition. Throws `invalidArgument` if a rate is below 1. */
  constructor(
    settings: RateLimitSettings,
    private readonly clock: Clock = systemClock,
    private readonly whole?: SharedLimit,
  ) {
    this.limit = new RateLimit(settings, clock.now());
    this.timer = new Timer(clock, () => this.perform(this.limit.tick(this.clock.now())));
  }

  /** The most bytes and messages that a caller should acquire from this rate limit at once, to avoid starving other callers. */
  get share(): Amount {
    const { bytes, messages } = this.limit.share;
    const whole = this.whole?.share;
    if (whole === undefined) return { bytes, messages };
    return { bytes: Math.min(bytes, whole.bytes), messages: Math.min(messages, whole.messages) };
  }

  /** Calls `onGranted` when the limit allows `amount`. `key` identifies the caller, which may run one operation at a time. */
  acquire(key: unknown, amount: Amount, onGranted: () => void): void {
    const effects = this.limit.acquire(key, amount, this.clock.now());
    const { whole } = this;
    this.waiting.set(key, whole === undefined ? onGranted : () => whole.acquire(key, amount, onGranted));
    this.perform(effects);
  }

  /** Call this when the rate-limited operation has ended, or to cancel a pending `acquire` with the same `key`. */
  release(key: unknown): void {
    this.waiting.delete(key);
    this.perform(this.limit.release(key, this.clock.now()));
    this.whole?.release(key);
  }

  /** Replaces all limits. If one of them is below 1, throws `invalidArgument` and changes nothing. */
  configure(settings: RateLimitSettings): void {
    this.perform(this.limit.configure(settings, this.clock.now()));
  }

  report(): RateLimitReport {
    return this.limit.report(this.clock.now());
  }

  private perform(effects: readonly RateLimitEffect[]): void {
    for (const effect of effects) {
      if (effect.type === 'wake') this.timer.set(effect.atMs);
      else {
        const onGranted = this.waiting.get(effect.key);
        this.waiting.delete(effect.key);
        if (onGranted !== undefined) callHost('a grant of a shared limit', onGranted);
      }
    }
  }
}
