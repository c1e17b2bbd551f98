/** The last change of each topic of a `MemoryBroker`. A reader walks the list from its newest end, so it never meets a quiet topic. */
import type { StoreChanges } from '../store.js';

interface Change {
  readonly topic: string;
  /** Rises with each change of the store. */
  readonly number: number;
  older: Change | undefined;
  newer: Change | undefined;
}

export interface ChangeList {
  /** Call it in the same step as the commit. */
  add(topic: string): void;
  since(token: string | undefined): StoreChanges;
}

/** Each token has the `life`, so the list does not accept the token of another store. */
export function createChangeList(life: string): ChangeList {
  const prefix = `${life}/`;
  const byTopic = new Map<string, Change>();
  let newest: Change | undefined;
  return {
    add(topic) {
      const change: Change = { topic, number: (newest?.number ?? 0) + 1, older: newest, newer: undefined };
      if (newest !== undefined) newest.newer = change;
      newest = change;
      const replaced = byTopic.get(topic);
      if (replaced?.older !== undefined) replaced.older.newer = replaced.newer;
      if (replaced?.newer !== undefined) replaced.newer.older = replaced.older;
      byTopic.set(topic, change);
    },
    since(since) {
      const token = `${prefix}${newest?.number ?? 0}`;
      if (!since?.startsWith(prefix)) return { token, topics: undefined };
      const seen = Number(since.slice(prefix.length));
      const topics: string[] = [];
      for (let change = newest; change !== undefined && change.number > seen; change = change.older) {
        topics.push(change.topic);
      }
      return { token, topics };
    },
  };
}
