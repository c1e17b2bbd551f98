/** The receiving side: it describes its segments, and stores each copy once. */
import {
  admitCopies,
  copiesBySegment,
  describeSegments,
  type ReplicationDestination,
  type SegmentCopies,
  type SegmentResponse,
} from 'isthmus/send-queue';
import type { Batch } from './message.js';
import type { Topic, TopicWriter } from './topic.js';

/** The two requests of a sender. All their values are JSON, so they can cross a network. */
export function destinationOf(topic: Topic): ReplicationDestination<Batch> {
  return {
    async describe(request) {
      const readWindow = (segmentId: number, producer: string) => topic.window(segmentId, producer);
      return describeSegments(request, topic.cluster, await topic.layout(), readWindow);
    },
    async store(request) {
      const responses: SegmentResponse[] = [];
      for (const copies of copiesBySegment(request)) {
        responses.push(await topic.transaction((writer) => storeOnce(writer, copies)));
      }
      return responses;
    },
  };
}

async function storeOnce(writer: TopicWriter, copies: SegmentCopies<Batch>): Promise<SegmentResponse> {
  // 1. Read the segment and its window inside the transaction. A window kept in memory would be wrong after a rollback.
  const { segmentId, producer } = copies;
  const segment = (await writer.layout()).segments.get(segmentId);
  const state = segment && { createdAtMs: segment.createdAtMs, isSealed: (await writer.segment(segmentId)).isSealed };
  const window = await writer.window(segmentId, producer);

  // 2. Let isthmus decide which copies are new.
  const { batches, snapshot, response } = admitCopies(copies, state, window);

  // 3. Store the batches and the window together.
  for (const batch of batches) await writer.append(segmentId, batch);
  if (snapshot !== undefined) await writer.putWindow({ segmentId, producer, snapshot });
  return response;
}
