import type { Clock } from './ports/index.js';

/** Calls `run` after `ms` milliseconds of real time. The returned function cancels the call. */
export function systemTimer(ms: number, run: () => void): () => void {
  // Use `setImmediate` for 0 ms. Node runs due timers before network I/O, so tasks that keep yielding with `setTimeout` could
  // starve the network for seconds.
  const timer = ms > 0 ? setTimeout(run, ms) : setImmediate(run);
  return () => (ms > 0 ? clearTimeout(timer as NodeJS.Timeout) : clearImmediate(timer as NodeJS.Immediate));
}

/** Like `systemTimer`, but the timer does not keep the process alive. */
export function backgroundTimer(ms: number, run: () => void): () => void {
  const timer = setTimeout(run, ms).unref();
  return () => clearTimeout(timer);
}

/** Calls `run` when the event loop has handled the input that is waiting now. */
export function onNextTurn(run: () => void): void {
  setImmediate(run);
}

/** The clock and the timers of this process. It is the default wherever a `Clock` is optional. */
export const systemClock: Clock = {
  // Use a monotonic clock, because timers also ignore adjustments of the system clock.
  now: () => Math.floor(performance.timeOrigin + performance.now()),
  timeOfDay: () => Date.now(),
  // Node's `timers/promises` would create an error with a stack trace for each cancelled timer, which is slow.
  sleep: (ms, signal) =>
    new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const cancel = systemTimer(ms, () => {
        signal?.removeEventListener('abort', onAbort);
        resolve();
      });
      const onAbort = () => {
        cancel();
        reject(signal?.reason);
      };
      signal?.addEventListener('abort', onAbort, { once: true });
    }),
};

/** The time in milliseconds since the epoch. A clock without `timeOfDay` gives it with `now`. */
export function timeOfDay(clock: Clock): number {
  return clock.timeOfDay?.() ?? clock.now();
}

/** The total time for which the event loop has not been idle, in milliseconds. 0 on a runtime that does not measure it. */
export function busyMs(): number {
  try {
    return performance.eventLoopUtilization().active;
  } catch {
    return 0;
  }
}
