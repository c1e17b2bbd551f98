/** All topics of one cluster, in one store. */
import type { TopicId } from 'isthmus/replication';
import { findOtherOwner, moveOneTopic } from './one-topic-rows.js';
import type { Bookmarks } from './read-pages.js';
import type { Store } from './store.js';
import { listGenerations, listTopics, TopicReader, TopicWriter } from './topic.js';

export class Cluster {
  readonly name: string;
  readonly store: Store;
  private readonly bookmarks: Bookmarks = new Map();

  constructor(name: string, store: Store) {
    this.name = name;
    this.store = store;
  }

  listTopics(): Promise<string[]> {
    return listTopics(this.store);
  }

  listGenerations(): Promise<TopicId[]> {
    return listGenerations(this.store);
  }

  topic(name: string): TopicReader {
    return new TopicReader(this.name, name, this.store, this.bookmarks);
  }

  /** Within `work`, use only the topic that it gets. */
  transaction<Result>(name: string, work: (topic: TopicWriter) => Promise<Result>): Promise<Result> {
    return this.store.transaction((rows) => work(new TopicWriter(this.name, name, rows, this.bookmarks)));
  }
}

/** Rejects if the rows belong to another cluster. Both clusters would then get the messages in those rows a second time. */
export async function openCluster(name: string, store: Store): Promise<Cluster> {
  // 1. The first start stores the name of the cluster, and each later start compares it.
  await store.transaction(async (rows) => {
    const owner = await rows.get('cluster');
    if (owner === JSON.stringify(name)) return;
    const reason = owner === undefined ? await findOtherOwner(rows, name) : `they belong to ${JSON.parse(owner)}`;
    if (reason !== undefined) refuse(name, reason);
    await rows.put('cluster', JSON.stringify(name));
  });

  // 2. The rows of a broker with only one topic become the topic `orders`.
  await moveOneTopic(store, name);
  return new Cluster(name, store);
}

function refuse(cluster: string, reason: string): never {
  const advice = `Start ${cluster} on its own rows or its own backup. If both are lost, make new rows from these with rebuild.ts.`;
  throw new Error(`${cluster} cannot start on these rows: ${reason}. ${advice}`);
}
