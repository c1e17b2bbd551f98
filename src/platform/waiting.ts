import type { Clock } from './ports/index.js';
import { after } from './timer.js';
import { sharedAbortController, withSignals } from './with-signals.js';

/** Returns the result of `work`, or `late` after `ms` milliseconds. Then its signal aborts. Rejects if `ending` aborts first. */
export function within<Result>(
  clock: Clock,
  ms: number,
  work: (signal: AbortSignal) => Promise<Result>,
  ...ending: readonly AbortSignal[]
): Promise<Result | 'late'> {
  return withSignals(ending, (signal) =>
    Promise.race([work(signal), clock.sleep(ms, signal).then(() => 'late' as const)]),
  );
}

/**
 * Calls `work` with a signal that aborts after `ms` milliseconds, with an error that says so, or when `ending` aborts. It uses the
 * given clock, which `AbortSignal.timeout` cannot.
 */
export function withTimeLimit<Result>(
  clock: Clock,
  ms: number,
  work: (signal: AbortSignal) => Promise<Result>,
  ...ending: readonly AbortSignal[]
): Promise<Result> {
  const timeout = sharedAbortController();
  const cancel = after(clock, ms, () => timeout.abort(new Error(`no answer within ${ms / 1_000} s`)));
  return withSignals(ending, work, timeout).finally(cancel);
}

/** Waits for `ms` milliseconds, or until the signal aborts. Never rejects. */
export function sleepOrAbort(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  return clock.sleep(ms, signal).catch(() => undefined);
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
