import type { Runnable } from './remote-health.js';

/** A FIFO semaphore that limits how many batches of records are in flight to one remote. */
export class FlightSlots {
  /** The maximum number of concurrent requests. It may change at any time, which does not affect requests in flight. */
  limit = 16;
  private readonly used = new Set<Runnable>();
  private readonly waiting = new Set<Runnable>();

  get inUse(): number {
    return this.used.size;
  }

  /** Tries to acquire a concurrency slot. If it returns false, the send queue joins the waiting list, or keeps its place. */
  take(queue: Runnable): boolean {
    if (this.used.has(queue)) return true;
    const isFree = this.waiting.size === 0 && this.used.size < this.limit;
    (isFree ? this.used : this.waiting).add(queue);
    return isFree;
  }

  leave(queue: Runnable): void {
    this.waiting.delete(queue);
    this.used.delete(queue);
  }

  /** Assigns free concurrency slots to waiting send queues, and yields each queue that got a slot. */
  *granted(): Generator<Runnable> {
    for (const queue of this.waiting) {
      if (this.used.size >= this.limit) return;
      this.waiting.delete(queue);
      this.used.add(queue);
      yield queue;
    }
  }
}
