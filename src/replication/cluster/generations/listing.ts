/** The names that have been deleted at least once, as a store lists them and as a response carries them. */
import type { ClusterStore, TopicId } from '../store.js';
import { checkedTopicIds, type Listed } from '../wire/index.js';

const PAGE = { names: 5_000, characters: 2 ** 21 };

/** A store without `listGenerations` has none. Rejects for a wrong value of the host. */
export async function readGenerations<Data>(store: ClusterStore<Data>): Promise<TopicId[]> {
  if (store.listGenerations === undefined) return [];
  const topics = checkedTopicIds('the result of listGenerations', await store.listGenerations());
  return topics.filter(({ generation }) => generation > 0);
}

/** In the order of their code units. */
export function sortedByName(topics: readonly TopicId[]): TopicId[] {
  return topics.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** The next names after `after` in a sorted list. */
export function pageAfter(sorted: readonly TopicId[], after: string | undefined): Listed {
  const start = after === undefined ? 0 : indexAfter(sorted, after);
  const topics: TopicId[] = [];
  let characters = 0;
  for (const topic of sorted.slice(start, start + PAGE.names)) {
    topics.push(topic);
    characters += topic.name.length;
    if (characters >= PAGE.characters) break;
  }
  return { type: 'listed', topics, hasMore: start + topics.length < sorted.length };
}

function indexAfter(sorted: readonly TopicId[], name: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as TopicId).name <= name) low = middle + 1;
    else high = middle;
  }
  return low;
}
