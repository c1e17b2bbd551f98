/** Repeats what has failed. The delays have jitter, so that thousands of topics do not hit a recovering cluster in step. */
import { type BackoffLimits, backoffMs, withJitter } from '../modules/backoff.js';
import { systemClock } from './clock.js';
import type { Clock, Random } from './ports/index.js';
import { sleepOrAbort } from './waiting.js';

export const systemRandom: Random = { next: () => Math.random() };

export interface RetryPolicy extends BackoffLimits {
  /** Gives up when this time has passed since the first failure, in milliseconds. Default: never. */
  readonly forMs?: number;
}

export const RETRY = {
  /** A broker needs a moment, for example to notice that a client has gone. */
  moment: { initialMs: 100, maxMs: 1_000, forMs: 4_000 },
  /** A connection or a watch has ended. */
  connection: { initialMs: 100, maxMs: 10_000 },
  /** A lock or a claim cannot be taken, kept or released. */
  lock: { initialMs: 500, maxMs: 10_000 },
  /** A call without which a replicator cannot continue. */
  call: { initialMs: 1_000, maxMs: 3_000 },
  /** A step of the supervisor. It may need an operator. */
  step: { initialMs: 1_000, maxMs: 30_000 },
  /** A step of a command. The time is enough for a broker to load a segment again, or for a follower to finish a switch. */
  command: { initialMs: 500, maxMs: 500, forMs: 30_000 },
} as const satisfies Record<string, RetryPolicy>;

export interface RetryOptions<T> {
  readonly clock?: Clock;
  readonly random?: Random;
  readonly signal?: AbortSignal;
  /** For a call that returns its failures: true if the result is one that may pass. A rejection is then not repeated. */
  isFailure?(result: T): boolean;
  /** Is called before a call that has rejected is repeated, with the time since the first failure. It may throw to give up. */
  failed?(error: unknown, sinceMs: number): void;
}

/** Repeats a call until it succeeds. Gives its last outcome if the policy gives up, and rejects if the signal aborts. */
export async function retry<T>(call: () => Promise<T>, policy: RetryPolicy, options: RetryOptions<T> = {}): Promise<T> {
  const { clock = systemClock, random, signal = new AbortController().signal, isFailure, failed } = options;
  const { forMs = Number.POSITIVE_INFINITY } = policy;
  const backoff = new Backoff(clock, policy, random);
  for (let firstFailedMs: number | undefined; ;) {
    const begunMs = clock.now();
    try {
      const result = await call();
      firstFailedMs ??= clock.now();
      if (!isFailure?.(result) || clock.now() - firstFailedMs >= forMs) return result;
    } catch (error) {
      signal.throwIfAborted();
      firstFailedMs ??= clock.now();
      if (isFailure !== undefined || clock.now() - firstFailedMs >= forMs) throw error;
      failed?.(error, clock.now() - firstFailedMs);
    }
    // A call such as a watch works for a long time before it fails.
    if (clock.now() - begunMs > policy.maxMs) backoff.reset();
    await clock.sleep(backoff.nextMs(), signal);
  }
}

/** The delays of a policy, for a loop that goes on after a success. */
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
