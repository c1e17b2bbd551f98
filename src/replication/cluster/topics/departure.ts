/** Finds out why the replication no longer has a topic. The list of topics alone cannot distinguish a deletion from a hand-over to another node. */
import type { MessageHashes } from '../../send-queue/index.js';
import { readFacts } from '../records.js';
import type { Catalog } from './catalog.js';
import type { Context } from './context.js';
import type { Errand } from './errand.js';

export const UNLISTED = 'the topic still exists, but listTopics does not name it, so this process does not send it';

/** A name is `listed` again if it was handed back, created again, or raised to another generation with its batches. */
export type Departure = 'deleted' | 'listed' | 'unlisted';

export async function departureOf<Data, Message extends MessageHashes>(
  errand: Errand,
  { access }: Context<Data, Message>,
  catalog: Catalog<Data, Message>,
  name: string,
): Promise<Departure> {
  const readTopic = () => errand.insist('facts', () => access.read(name, 'urgent', readFacts), { topic: name });
  const before = await readTopic();
  if (!before.exists) return 'deleted';
  await errand.follow(catalog.listNow());
  if (catalog.names.has(name)) return 'listed';
  // A deletion can have come between the read and the list.
  const after = await readTopic();
  return after.exists && after.generation === before.generation ? 'unlisted' : 'deleted';
}
