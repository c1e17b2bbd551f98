/** One poll of a topic: its facts, a look for its pairs without a loop, and the save that releases their batches. */
import type { MessageHashes } from '../../send-queue/index.js';
import type { ClusterStore, TopicReads } from '../store.js';
import type { Catalog } from './catalog.js';
import type { Context } from './context.js';
import { lookAt } from './look.js';
import { takeNews } from './pair-rest.js';
import { saveReleases } from './release-save.js';

interface PolledTopic<Data> {
  readonly given: TopicReads<Data>;
  /** The poll has a slot of this store. */
  readonly store: ClusterStore<Data>;
  readonly name: string;
  /** True if the list of changes says that the topic can have changed. */
  readonly hasChanged: boolean;
}

interface PollResult {
  /** Its calls of `read` and `get`. */
  readonly reads: number;
  /** False if it has not reached the end of a long row of copies. */
  readonly hasEnded: boolean;
}

export async function pollTopic<Data, Message extends MessageHashes>(
  context: Context<Data, Message>,
  catalog: Catalog<Data, Message>,
  { given, store, name, hasChanged }: PolledTopic<Data>,
): Promise<PollResult> {
  const startMs = context.clock.elapsedMs;
  const topic = await catalog.refresh(name, given);
  if (topic === undefined) return { reads: 0, hasEnded: true };
  let count = 0;
  const reads: TopicReads<Data> = {
    ...given,
    read(...values) {
      count++;
      return given.read(...values);
    },
    get(key) {
      count++;
      return given.get(key);
    },
  };

  const polled = topic.pairs.filter((pair) => pair.needsPoll);
  for (const pair of topic.pairs) {
    if (pair.needsPoll) continue;
    if (hasChanged) pair.wake();
    else pair.open?.loop.poll();
  }
  // A failover often follows a failure.
  const news = await lookAt(context, { topic, reads }, polled, hasChanged || topic.isUnreadable);
  for (const [pair, ofPair] of news) takeNews(pair, ofPair, startMs);
  // A pair that sends has looked for its last batch itself. Under steady writes, no poll would find it at rest.
  const seen = topic.pairs.filter((pair) => pair.reliesOnRecords && (news.has(pair) || pair.isSending));
  await saveReleases(context, { name, reads, store }, seen);
  return { reads: count, hasEnded: news.values().every((one) => one.type !== 'quiet' || one.hasEnded) };
}
