/** Gives each topic an equal share of the bytes. A topic that has used less than its share comes before the backlogs. */
import { BACKLOG_BYTES } from './options.js';
import type { Slice, Work } from './work.js';

interface Entry<Data> {
  readonly work: Work<Data>;
  readonly start: number;
  readonly rank: number;
  /** Jobs of equal rank keep their order. */
  readonly number: number;
}

/** A binary heap. Withdrawn jobs leave it when they reach the top, or when the heap has doubled. */
export class FairQueue<Data> {
  #entries: Entry<Data>[] = [];
  #added = 0;
  #sweepAt = 1024;
  /** The bytes that a topic has got if it has always had a backlog. */
  #share = 0;

  add(work: Work<Data>): void {
    if (this.#entries.length >= this.#sweepAt) this.#sweep();
    const start = Math.max(this.#share, work.flow.servedUpTo);
    const entry = { work, start, rank: start + Math.min(work.bytes, BACKLOG_BYTES), number: this.#added++ };
    const entries = this.#entries;
    let i = entries.length;
    for (
      let parent = (i - 1) >> 1;
      i > 0 && compare(entry, entries[parent] as Entry<Data>) < 0;
      parent = (i - 1) >> 1
    ) {
      entries[i] = entries[parent] as Entry<Data>;
      i = parent;
    }
    entries[i] = entry;
  }

  /** The job whose turn it is. */
  peek(): Work<Data> | undefined {
    while (this.#entries[0]?.work.isDone) this.#removeTop();
    return this.#entries[0]?.work;
  }

  /** Removes the job that `peek` has returned, and charges its topic for the slice. */
  serve({ work, bytes }: Slice<Data>): void {
    const { start } = this.#removeTop();
    this.#share = Math.max(this.#share, start);
    work.flow.servedUpTo = Math.max(start, work.flow.servedUpTo) + bytes;
  }

  /**
   * Takes a request that has had no room for more jobs. Transactions are then scarcer than bytes, and ever new small jobs must not keep a
   * larger job waiting. So after one round through the queue, a new job comes after all that have waited.
   */
  takeCrowd(jobs: number): void {
    this.#share += (BACKLOG_BYTES * jobs) / (jobs + this.#entries.length);
  }

  #removeTop(): Entry<Data> {
    const entries = this.#entries;
    const top = entries[0] as Entry<Data>;
    const last = entries.pop() as Entry<Data>;
    if (entries.length === 0) return top;
    let i = 0;
    for (;;) {
      const [left, right] = [entries[2 * i + 1], entries[2 * i + 2]];
      const lower = left !== undefined && right !== undefined && compare(right, left) < 0 ? right : left;
      if (lower === undefined || compare(last, lower) < 0) break;
      entries[i] = lower;
      i = 2 * i + (lower === left ? 1 : 2);
    }
    entries[i] = last;
    return top;
  }

  /** A sorted list is a heap. */
  #sweep(): void {
    this.#entries = this.#entries.filter(({ work }) => !work.isDone).sort(compare);
    this.#sweepAt = Math.max(1024, 2 * this.#entries.length);
  }
}

function compare<Data>(a: Entry<Data>, b: Entry<Data>): number {
  return a.rank - b.rank || a.number - b.number;
}
