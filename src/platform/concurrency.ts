/** The queue for all work that takes turns. */
import { checkInteger } from '../modules/errors.js';

/** Ends a turn. Only the first call has an effect. */
export type Release = () => void;

/** Gives each item a turn, in the order of arrival. It holds an item once, and costs only a reference for each. */
export class WorkQueue<Item> {
  private readonly items = new Set<Item>();
  /** A new iterator would pass all deleted items again. */
  private next: Iterator<Item> | undefined;
  private running = 0;

  constructor(
    private readonly maxRunning: number,
    /** Begins the turn of an item. Must not throw. */
    private readonly begin: (item: Item, release: Release) => void,
    private readonly mayBegin: () => boolean = () => true,
  ) {
    checkInteger('maxRunning', maxRunning, 1);
  }

  /** The number of items that have a turn or wait for one. */
  get size(): number {
    return this.running + this.items.size;
  }

  add(item: Item): void {
    this.items.add(item);
    this.resume();
  }

  delete(item: Item): void {
    this.items.delete(item);
    if (this.items.size === 0) this.next = undefined;
  }

  /** Call this when `mayBegin` may have become true. */
  resume(): void {
    while (this.running < this.maxRunning && this.items.size > 0 && this.mayBegin()) {
      this.next ??= this.items.values();
      const item: Item = this.next.next().value;
      this.delete(item);
      this.running++;
      let isReleased = false;
      this.begin(item, () => {
        if (isReleased) return;
        isReleased = true;
        this.running--;
        this.resume();
      });
    }
  }
}

/** A queue of callers. Runs at most `maxRunning` tasks at once. A task that fails does not affect the others. */
export class ConcurrencyLimit extends WorkQueue<(release: Release) => void> {
  constructor(maxRunning: number) {
    super(maxRunning, (grant, release) => grant(release));
  }

  /** Runs the task in its turn. If the signal aborts before that, the task never runs, and the call rejects. */
  async run<T>(task: () => T | Promise<T>, signal?: AbortSignal): Promise<T> {
    const release = await this.acquire(signal);
    try {
      return await task();
    } finally {
      release();
    }
  }

  /** Waits for a turn. Rejects if the signal aborts before that. */
  acquire(signal?: AbortSignal): Promise<Release> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const cancel = () => {
        this.delete(grant);
        reject(signal?.reason);
      };
      const grant = (release: Release) => {
        signal?.removeEventListener('abort', cancel);
        resolve(release);
      };
      signal?.addEventListener('abort', cancel, { once: true });
      this.add(grant);
    });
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
