/** A clock whose time changes only when a test changes it. */
import type { Clock } from '../../src/supervisor/ports/index.js';

export class HandClock implements Clock {
  private readonly sleepers = new Set<{ readonly atMs: number; readonly wake: () => void }>();

  /** The difference between `timeOfDay` and `now` of this clock, in milliseconds. */
  aheadMs = 0;

  constructor(private nowMs = 1_700_000_000_000) {}

  now(): number {
    return this.nowMs;
  }

  timeOfDay(): number {
    return this.nowMs + this.aheadMs;
  }

  sleep(ms: number, signal: AbortSignal): Promise<void> {
    if (ms === 0) return new Promise((resolve) => setImmediate(resolve));
    return new Promise((resolve, reject) => {
      const onAbort = () => {
        this.sleepers.delete(sleeper);
        reject(signal.reason);
      };
      const wake = () => {
        signal.removeEventListener('abort', onAbort);
        resolve();
      };
      const sleeper = { atMs: this.nowMs + ms, wake };
      this.sleepers.add(sleeper);
      if (signal.aborted) onAbort();
      else signal.addEventListener('abort', onAbort, { once: true });
    });
  }

  /** The wake-up times of all pending `sleep` calls. */
  get awaited(): readonly number[] {
    return [...this.sleepers].map(({ atMs }) => atMs);
  }

  advance(ms: number): void {
    this.nowMs += ms;
    for (const sleeper of [...this.sleepers]) {
      if (sleeper.atMs > this.nowMs) continue;
      this.sleepers.delete(sleeper);
      sleeper.wake();
    }
  }
}
