/** The topics of a `MemoryBroker`. */
import type { Now } from '../options.js';
import type { ClusterStore, StoreChanges, TopicReads } from '../store.js';
import { type ChangeList, createChangeList } from './changes.js';
import type { MemoryBatch } from './format.js';
import { TopicInMemory } from './topic.js';

let storesInProcess = 0;

/**
 * A store in memory cannot be copied or restored, so it has one life. The time distinguishes it from the stores of other processes, also of
 * earlier ones, and the count from the other stores of this process.
 */
function newLife(now: Now): string {
  storesInProcess++;
  return `${Math.trunc(now())}-${storesInProcess}`;
}

export class StoreInMemory implements ClusterStore<MemoryBatch> {
  readonly keepsTags = true;
  readonly #topics = new Map<string, TopicInMemory>();
  readonly #life: string;
  readonly #changes: ChangeList;
  #state: string | undefined;
  #lastTurn: Promise<unknown> = Promise.resolve();

  constructor(private readonly now: Now) {
    this.#life = newLife(now);
    this.#changes = createChangeList(this.#life);
  }

  /** The topic as its last transaction has left it. */
  committed(name: string): TopicInMemory {
    return this.#topics.get(name) ?? new TopicInMemory(this.now, this.#life);
  }

  async listTopics(): Promise<string[]> {
    return [...this.#topics.keys()].filter((name) => this.committed(name).layout !== undefined);
  }

  async changes(since: string | undefined): Promise<StoreChanges> {
    return this.#changes.since(since);
  }

  topic(name: string): TopicReads<MemoryBatch> {
    return {
      facts: () => this.committed(name).facts(),
      read: (segmentId, after, limit) => this.committed(name).read(segmentId, after, limit),
      get: (key) => this.committed(name).get(key),
    };
  }

  /** Transactions take turns. Each works on a draft, so a transaction that throws leaves nothing. */
  transaction<Result>(name: string, work: (topic: TopicInMemory) => Promise<Result>): Promise<Result> {
    const turn = this.#lastTurn.then(async () => {
      const draft = this.committed(name).draft();
      const result = await work(draft);
      this.#topics.set(name, draft);
      if (draft.isChanged) this.#changes.add(name);
      return result;
    });
    this.#lastTurn = turn.catch(() => undefined);
    return turn;
  }

  async loadState(): Promise<string | undefined> {
    return this.#state;
  }

  async saveState(text: string): Promise<void> {
    this.#state = text;
  }
}
