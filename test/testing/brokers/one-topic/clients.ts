/** What the broker does for its own clients: producers, and one consumer. */
import { planParts } from 'isthmus/re-batcher';
import { decodeBatch, encodeBatch, type Message, withHashes } from './message.js';
import type { Topic, TopicWriter } from './topic.js';

const ALL_HASHES = { start: 0, end: 0xffff };

/** One batch, as the consumer gets it. */
export interface Delivery {
  readonly segmentId: number;
  readonly index: number;
  readonly messages: readonly Message[];
}

/** Stores messages as one batch for each segment and bucket. The re-batcher divides them, as it does for copies. */
export function produce(topic: Topic, messages: readonly Message[]): Promise<void> {
  return topic.transaction(async (writer) => {
    const segments = { cluster: topic.cluster, active: (await writer.layout()).active };
    for (const part of planParts(messages.map(withHashes), ALL_HASHES, segments)) {
      await writer.append(part.segmentId, encodeBatch(topic.cluster, part.messages));
    }
  });
}

/** Returns all unacknowledged batches. A layout lists parents before their children, which keeps each key in order. */
export function consume(topic: Topic): Promise<Delivery[]> {
  return topic.transaction(async (rows) => {
    const deliveries: Delivery[] = [];
    for (const segmentId of (await rows.layout()).segments.keys()) {
      const { length } = await rows.segment(segmentId);
      for (let index = await countAcknowledged(rows, segmentId); index < length; index++) {
        const { batch } = await rows.batch(segmentId, index);
        deliveries.push({ segmentId, index, messages: decodeBatch(batch) });
      }
    }
    return deliveries;
  });
}

/** Acknowledges these batches, and all earlier batches of their segments. A repeated call changes nothing. */
export function acknowledge(topic: Topic, batches: readonly { segmentId: number; index: number }[]): Promise<void> {
  return topic.transaction(async (writer) => {
    const { segments } = await writer.layout();
    for (const { segmentId, index } of batches.filter((batch) => segments.has(batch.segmentId))) {
      const { length } = await writer.segment(segmentId);
      const isUnacknowledged = (await countAcknowledged(writer, segmentId)) <= index && index < length;
      if (isUnacknowledged) await writer.write(`segment/${segmentId}/cursor/consumer`, index + 1);
    }
  });
}

/** A deleted batch counts as acknowledged. */
export async function countAcknowledged(rows: TopicWriter, segmentId: number): Promise<number> {
  const cursor = (await rows.read<number>(`segment/${segmentId}/cursor/consumer`)) ?? 0;
  return Math.max(cursor, await rows.firstIndex(segmentId));
}
