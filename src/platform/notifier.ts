import type { Clock } from './ports/index.js';
import { after } from './timer.js';

/** Lets tasks wait until something has changed. */
export class Notifier {
  private waiting = new Set<() => void>();

  wake(): void {
    const { waiting } = this;
    // Return early, because this is called for every stored entry, and mostly no task is waiting.
    if (waiting.size === 0) return;
    this.waiting = new Set();
    for (const resolve of waiting) resolve();
  }

  /** Resolves at the next `wake`; rejects when the signal aborts. */
  changed(signal: AbortSignal): Promise<void> {
    return this.wait(signal);
  }

  /** Resolves at the next `wake`, or after `ms` milliseconds; rejects when the signal aborts. */
  changedWithin(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
    return this.wait(signal, (end) => after(clock, ms, end));
  }

  /** Yields a value now and whenever `read` returns another one, until the signal aborts. */
  async *follow<T>(read: () => T, signal: AbortSignal): AsyncGenerator<T, void, undefined> {
    for (let seen: T | undefined; !signal.aborted;) {
      const value = read();
      if (value === seen) await this.changed(signal);
      else yield value;
      seen = value;
    }
  }

  private wait(signal: AbortSignal, startTimer?: (end: () => void) => () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      const end = () => {
        cancelTimer?.();
        this.waiting.delete(end);
        signal.removeEventListener('abort', end);
        if (signal.aborted) reject(signal.reason);
        else resolve();
      };
      const cancelTimer = startTimer?.(end);
      signal.addEventListener('abort', end);
      this.waiting.add(end);
    });
  }
}
