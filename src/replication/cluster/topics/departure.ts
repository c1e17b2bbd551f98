/** Finds out why the replication no longer has a topic. The list of topics alone cannot tell a deletion from a hand-over to another node. */
import { readFacts } from '../records.js';
import type { ClusterStore, TopicId } from '../store.js';
import type { Errand } from './errand.js';

export const UNLISTED = 'the topic still exists, but listTopics does not name it, so this process does not send it';

/** A name is `renewed` if its topic has another generation now: it was created again, or was raised with its batches. */
export type Departure = 'deleted' | 'renewed' | 'unlisted';

/** `generation` is undefined if the replication has never read the topic. */
export async function departureOf<Data>(
  errand: Errand,
  store: ClusterStore<Data>,
  { name, generation }: Pick<TopicId, 'name'> & Partial<TopicId>,
): Promise<Departure> {
  const facts = await errand.insist('facts', () => readFacts(store.topic(name)), { topic: name });
  if (!facts.exists) return 'deleted';
  return facts.generation === (generation ?? facts.generation) ? 'unlisted' : 'renewed';
}
