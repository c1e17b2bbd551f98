/** The two ends of `replicateTopic` on the rows of a `ClusterStore`, for a topic that never splits. */
import type { ClusterStore, TopicReads } from 'isthmus/replication';
import {
  admitCopies,
  copiesBySegment,
  describeSegments,
  type Layout,
  type ReplicationDestination,
  type ReplicationSource,
  type SegmentResponse,
} from 'isthmus/send-queue';

export interface TopicPlace {
  readonly store: ClusterStore<string>;
  readonly cluster: string;
  readonly topic: string;
  readonly layout: Layout;
}

/** For the batches of a topic that never splits. */
export const PLAIN_FORMAT = { sizeOf: (data: string) => data.length };
export const LOOP_FORMAT = { ...PLAIN_FORMAT, decode: refuseToRebatch, encode: refuseToRebatch };

function refuseToRebatch(): never {
  throw new Error('a batch of a topic that never splits was re-batched');
}

// The keys are those of the manual, and not those of the source code, so that a change of a key fails a test.
const windowKey = (segmentId: number, producer: string) => `segment/${segmentId}/window/${producer}`;
const progressKey = (segmentId: number, peer: string) => `segment/${segmentId}/progress/${peer}`;

async function readJson(rows: TopicReads<string>, key: string) {
  const text = await rows.get(key);
  return text ? JSON.parse(text) : undefined;
}

export function sourceOf({ store, cluster, topic, layout }: TopicPlace, peer: string): ReplicationSource<string> {
  return {
    cluster,
    layout: async () => layout,
    read: ({ segmentId }, after, maxBatches) =>
      store.topic(topic).read(segmentId, after, { maxBatches, maxBytes: Number.MAX_SAFE_INTEGER }),
    loadProgress: ({ segmentId }) => readJson(store.topic(topic), progressKey(segmentId, peer)),
    async saveProgress({ segmentId }, progress) {
      await store.transaction(topic, (rows) => rows.put(progressKey(segmentId, peer), JSON.stringify(progress)));
    },
  };
}

export function destinationOf(
  { store, cluster, topic, layout }: TopicPlace,
  origin: string,
): ReplicationDestination<string> {
  return {
    describe: (request) =>
      describeSegments(request, cluster, layout, (segmentId, producer) =>
        readJson(store.topic(topic), windowKey(segmentId, producer)),
      ),
    async store(request) {
      const responses: SegmentResponse[] = [];
      for (const copies of copiesBySegment(request)) {
        const { segmentId, producer } = copies;
        const segment = layout.segments.get(segmentId);
        const state = segment && { createdAtMs: segment.createdAtMs, isSealed: false };
        const key = windowKey(segmentId, producer);
        const response = await store.transaction(topic, async (rows) => {
          const { batches, snapshot, response } = admitCopies(copies, state, await readJson(rows, key));
          if (batches.length > 0) await rows.append(segmentId, batches, origin);
          if (snapshot !== undefined) await rows.put(key, JSON.stringify(snapshot));
          return response;
        });
        responses.push(response);
      }
      return responses;
    },
  };
}
