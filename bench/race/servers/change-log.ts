/** Remembers when each topic has last changed, for `changes` of the store. */
import { randomUUID } from 'node:crypto';
import type { StoreChanges } from 'isthmus/replication';

export class ChangeLog {
  /** The log is in memory, so a token of an earlier process means nothing. */
  readonly #prefix = `${randomUUID()}/`;
  readonly #lastChanges = new Map<string, number>();
  #count = 0;

  add(topic: string): void {
    this.#lastChanges.set(topic, ++this.#count);
  }

  since(earlierToken: string | undefined): StoreChanges {
    const token = `${this.#prefix}${this.#count}`;
    if (!earlierToken?.startsWith(this.#prefix)) return { token, topics: undefined };
    const seen = Number(earlierToken.slice(this.#prefix.length));
    const topics: string[] = [];
    if (seen < this.#count) for (const [topic, change] of this.#lastChanges) if (change > seen) topics.push(topic);
    return { token, topics };
  }
}
