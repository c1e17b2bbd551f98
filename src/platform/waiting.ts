/** Waiting on a clock: once, with backoff, and until a condition holds. */
import { type BackoffLimits, backoffMs, withJitter } from '../core/backoff.js';
import type { Clock, Random } from '../ports/index.js';

export const systemRandom: Random = { next: () => Math.random() };

/** Waits for `ms` milliseconds, or until the signal aborts. Never rejects. */
export function sleepOrAbort(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  return clock.sleep(ms, signal).catch(() => undefined);
}

/** The delays between the retries of one task: exponential, with jitter. */
export class Backoff {
  private retries = 0;

  constructor(
    private readonly clock: Clock,
    private readonly limits: BackoffLimits,
    private readonly random: Random = systemRandom,
  ) {}

  /** Returns the next delay, in milliseconds. */
  nextMs(): number {
    return withJitter(backoffMs(this.limits, this.retries++), this.random.next());
  }

  /** Waits for the next delay, or until the signal aborts. Never rejects. */
  wait(signal: AbortSignal): Promise<void> {
    return sleepOrAbort(this.clock, this.nextMs(), signal);
  }

  /** Starts again with the first delay. Call this after a success. */
  reset(): void {
    this.retries = 0;
  }
}

export interface PollOptions {
  readonly intervalMs: number;
  /** Default: no timeout. */
  readonly timeoutMs?: number;
  readonly signal: AbortSignal;
}

/**
 * Checks a condition at once, and then after each interval. Returns true when it holds, and false if it still fails after the
 * timeout. Rejects if the check throws or the signal aborts.
 */
export async function pollUntil(
  clock: Clock,
  holds: () => boolean | Promise<boolean>,
  { intervalMs, timeoutMs = Number.POSITIVE_INFINITY, signal }: PollOptions,
): Promise<boolean> {
  const endMs = clock.now() + timeoutMs;
  while (!(await holds())) {
    if (clock.now() >= endMs) return false;
    await clock.sleep(Math.min(intervalMs, endMs - clock.now()), signal);
  }
  return true;
}
