/**
 * Remembers each topic as the last transaction of this process has left it, which saves the next transaction its read. The database
 * still checks each value that the work has used, so an outdated value costs only time.
 */
import type { TopicHead } from './database.js';

/** All topics are forgotten when there are so many. */
const MAX_TOPICS = 10_000;
/** A wrong guess costs more than a read, and a second node can write to the topic all the time. So many transactions then read it. */
const READS_AFTER_MISS = 32;

export interface TopicSnapshot {
  readonly head: TopicHead;
  /** All its records. */
  readonly records: ReadonlyMap<string, string>;
}

export class LastWrites {
  /** A number counts the transactions that are still to read the topic. */
  readonly #topics = new Map<string, TopicSnapshot | number>();

  /** Of several transactions at the same time, only the first gets it. */
  take(topic: string): TopicSnapshot | undefined {
    const known = this.#topics.get(topic);
    if (typeof known === 'number' && known > 0) this.#topics.set(topic, known - 1);
    else this.#topics.delete(topic);
    return typeof known === 'number' ? undefined : known;
  }

  keep(topic: string, snapshot: TopicSnapshot | undefined): void {
    if (this.#topics.size >= MAX_TOPICS) this.#topics.clear();
    if (typeof this.#topics.get(topic) === 'number') return;
    if (snapshot === undefined) this.#topics.delete(topic);
    else this.#topics.set(topic, snapshot);
  }

  takeOutdated(topic: string): void {
    this.#topics.set(topic, READS_AFTER_MISS);
  }
}
