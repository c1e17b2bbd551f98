/** The names that have been deleted at least once, as a store lists them and as a response carries them. */
import type { ClusterStore, TopicId } from '../store.js';
import { checkedTopicIds, type Listed } from '../wire/index.js';

const NAMES_PER_PAGE = 5_000;

/** A store without `listGenerations` has none. Rejects for a wrong value of the host. */
export async function readGenerations<Data>(store: ClusterStore<Data>): Promise<TopicId[]> {
  if (store.listGenerations === undefined) return [];
  const topics = checkedTopicIds('the result of listGenerations', await store.listGenerations());
  return topics.filter(({ generation }) => generation > 0);
}

/** The next names after `after`, in the order of their code units. */
export function pageAfter(topics: readonly TopicId[], after: string | undefined): Listed {
  const later = topics.filter(({ name }) => after === undefined || name > after);
  later.sort((a, b) => (a.name < b.name ? -1 : 1));
  return { type: 'listed', topics: later.slice(0, NAMES_PER_PAGE), hasMore: later.length > NAMES_PER_PAGE };
}
