/** The sending side: the loop of isthmus reads the topic through these four functions. */
import {
  type ReplicationDestination,
  type ReplicationSource,
  replicateTopic,
  type StoredBatch,
  type TopicReplication,
} from 'isthmus/send-queue';
import type { Host } from './host.js';
import { type Batch, formatOf } from './message.js';
import type { Topic } from './topic.js';

/** Copies the topic to the cluster with the name `to`, until the signal of the host aborts. */
export function replicate(
  host: Host,
  topic: Topic,
  to: string,
  destination: ReplicationDestination<Batch>,
): TopicReplication {
  // `host` has the options `wait`, `onError` and `signal`. For `wait`, take `setTimeout` of `node:timers/promises`.
  const options = { ...host, destinationCluster: to, format: formatOf(topic.cluster) };
  return replicateTopic(sourceOf(topic, to), destination, options);
}

function sourceOf(topic: Topic, to: string): ReplicationSource<Batch> {
  return {
    cluster: topic.cluster,
    layout: () => topic.layout(),

    // All rows of one read must come from the same server, so a read with several statements needs a transaction.
    read: ({ segmentId }, after, maxBatches) =>
      topic.transaction(async (rows) => {
        const start = await rows.indexAfter(segmentId, after);
        const end = Math.min(start + maxBatches, (await rows.segment(segmentId)).length);
        const batches: StoredBatch<Batch>[] = [];
        for (let index = start; index < end; index++) {
          const { position, batch } = await rows.batch(segmentId, index);
          batches.push({ position, data: batch, stamp: batch.stamp, isCopy: batch.origin !== topic.cluster });
        }
        // With `deletedUpTo`, the loop can name each batch that was deleted before the destination had it.
        return { batches, deletedUpTo: await rows.deletedUpTo(segmentId) };
      }),

    // The progress is one JSON value for each segment and destination. Only the loop needs to understand it.
    loadProgress: ({ segmentId }) => topic.read(`segment/${segmentId}/progress/${to}`),
    saveProgress: ({ segmentId }, progress) =>
      topic.transaction((writer) => writer.write(`segment/${segmentId}/progress/${to}`, progress)),
  };
}
