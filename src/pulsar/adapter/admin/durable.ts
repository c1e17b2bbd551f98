/**
 * Separates the durable subscriptions of a scalable topic from those of temporary readers. The statistics of Pulsar 5.0.1 list both,
 * and do not say which is which.
 */
import { partitionIn } from './statistics.js';
import type { TopicSubscription } from './types.js';

/** The names of the temporary readers of isthmus end in a UUID. */
const IS_OWN_READER = /\.[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** The names that Pulsar's clients give to readers. While a reader connects or closes, the statistics show no consumer for it. */
const IS_READER = /(^|-)(reader|multiTopicsReader)-[0-9a-f]{10}$/;

/** The broker creates this subscription itself. Registered on the topic, it would keep sealed segments for ever. */
export const COMPACTION = '__compaction';

/**
 * Returns the subscriptions that may be created again. `segmentStats` returns the statistics of one segment. A reader appears as
 * a queue subscription with a connected consumer, but is exclusive on its segment, where queue consumers are shared.
 */
export async function durableOnly(
  subscriptions: ReadonlyMap<string, TopicSubscription>,
  segmentStats: (segmentId: number) => Promise<unknown>,
): Promise<ReadonlyMap<string, TopicSubscription>> {
  const durable = new Map<string, TopicSubscription>();
  for (const [name, subscription] of subscriptions) {
    const { type, consumers, backlogs, isCheckpointGroup } = subscription;
    if (name === COMPACTION || isCheckpointGroup || IS_OWN_READER.test(name) || IS_READER.test(name)) continue;
    const [segmentId] = backlogs.keys();
    if (type === 'QUEUE' && consumers > 0 && segmentId !== undefined) {
      const onSegment = partitionIn(await segmentStats(segmentId)).subscriptions.get(name);
      if (onSegment === undefined || onSegment.type === 'Exclusive') continue;
    }
    durable.set(name, subscription);
  }
  return durable;
}
