/** Limits on how many asynchronous tasks run at once. */
import { checkInteger } from '../core/errors.js';

/** Runs at most `maxRunning` tasks at once, in the order of the calls. A task that fails does not affect the others. */
export class ConcurrencyLimit {
  /** At most `maxRunning`. While it is lower, the queue is empty. */
  private running = 0;
  private readonly queue = new Set<() => void>();

  constructor(private readonly maxRunning: number) {
    checkInteger('maxRunning', maxRunning, 1);
  }

  /** The number of tasks that run or wait. */
  get size(): number {
    return this.running + this.queue.size;
  }

  /** Runs the task when a slot is free. If the signal aborts before that, the task never runs, and the call rejects. */
  async run<T>(task: () => T | Promise<T>, signal?: AbortSignal): Promise<T> {
    const release = await this.acquire(signal);
    try {
      return await task();
    } finally {
      release();
    }
  }

  /** Waits for a free slot, and returns the function that frees it. Only the first call of that function has an effect. */
  acquire(signal?: AbortSignal): Promise<() => void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const cancel = () => {
        this.queue.delete(grant);
        reject(signal?.reason);
      };
      const grant = () => {
        signal?.removeEventListener('abort', cancel);
        this.queue.delete(grant);
        resolve(this.takeSlot());
      };
      if (this.running < this.maxRunning) return grant();
      signal?.addEventListener('abort', cancel, { once: true });
      this.queue.add(grant);
    });
  }

  private takeSlot(): () => void {
    this.running++;
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.running--;
      const [grantNext] = this.queue;
      grantNext?.();
    };
  }
}

/** Runs steps one at a time, in the order of the calls. A step that fails does not block the later ones. */
export class Sequence extends ConcurrencyLimit {
  constructor() {
    super(1);
  }

  /** Resolves when all steps that were added before this call have ended. */
  settled(): Promise<void> {
    return this.run(() => undefined);
  }
}
