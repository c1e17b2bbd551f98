import { systemClock, systemTimer } from './clock.js';
import type { Clock } from './ports/index.js';

/** The longest time that `setTimeout` supports, in milliseconds. If the time is longer, the function is called too early. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** The reason for `abort`. Without one, `abort` would create an error with a stack trace each time, which is slow. */
const CANCELLED = new Error('the timer was cancelled');

/** Calls `run` after `ms` milliseconds. The returned function cancels the call. */
export function after(clock: Clock, ms: number, run: () => void): () => void {
  const delayMs = Math.min(MAX_TIMER_MS, Math.max(0, ms));
  // Fast path for the system clock: use a plain timer, because an AbortController costs several times more time and memory.
  if (clock === systemClock) return systemTimer(delayMs, run);
  const pending = new AbortController();
  void clock.sleep(delayMs, pending.signal).then(
    // Check the signal, because the timer may have been cancelled after the sleep ended and before this function runs.
    () => {
      if (!pending.signal.aborted) run();
    },
    () => undefined,
  );
  return () => pending.abort(CANCELLED);
}

export class Timer {
  private cancel: (() => void) | undefined;
  private atMs: number | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly onTime: () => void,
  ) {}

  /** Schedules the timer, and cancels any previous schedule. */
  set(atMs: number): void {
    if (atMs === this.atMs) return;
    this.clear();
    this.atMs = atMs;
    this.cancel = after(this.clock, atMs - this.clock.now(), () => {
      this.atMs = undefined;
      this.onTime();
    });
  }

  clear(): void {
    this.cancel?.();
    this.cancel = undefined;
    this.atMs = undefined;
  }
}
