import {
  type EntryBuffers,
  type MessageFields,
  type WriteEntryOptions,
  writeEntry,
} from '../../../modules/entry/index.js';
import { findActiveSegment, type Layout } from '../../../modules/layout/index.js';
import {
  bucketHash,
  bucketIndex,
  hashedKey,
  hashKey,
  keyBytes,
  type SegmentHash,
  segmentHash,
  withSegmentHash,
} from '../../../modules/ring/index.js';

/**
 * Batches a producer's messages into entries, grouped by segment and bucket, so that replicators can copy the entries verbatim.
 * Messages without a key share one entry. Throws the same errors as `writeEntry`.
 *
 * @example
 * ```ts
 * const options = { producerName: 'shop', publishTimeMs: Date.now() };
 * for (const { segmentId, buffers } of writeEntries(eastTopic.layout, [{ partitionKey: 'anna', payload }], options)) {
 *   eastTopic.append(segmentId, buffers);
 * }
 * ```
 */
export function writeEntries(
  layout: Layout,
  messages: readonly MessageFields[],
  options: WriteEntryOptions & { readonly segmentHash?: SegmentHash | undefined },
): { readonly segmentId: number; readonly buffers: EntryBuffers }[] {
  const groups = new Map<string, { segmentId: number; messages: MessageFields[] }>();
  for (const message of messages) {
    const { partitionKey, orderingKey } = message;
    // Messages without a key may go to any segment. The publish time selects the segment, so that these messages spread over all
    // segments.
    const hash =
      partitionKey === undefined
        ? (options.publishTimeMs % 0x10000) << 16
        : hashOf(partitionKey, message, options.segmentHash);
    const { segmentId, entryBucketSplits } = findActiveSegment(layout, segmentHash(hash));
    const bucket = bucketIndex(entryBucketSplits, bucketHash(orderingKey === undefined ? hash : hashKey(orderingKey)));
    const place = `${segmentId} ${partitionKey === undefined && orderingKey === undefined ? 'any' : bucket}`;
    const group = groups.get(place);
    if (group === undefined) groups.set(place, { segmentId, messages: [message] });
    else group.messages.push(message);
  }
  return [...groups.values()].map(({ segmentId, messages }) => ({ segmentId, buffers: writeEntry(messages, options) }));
}

function hashOf(key: string, message: MessageFields, own: SegmentHash | undefined): number {
  return own === undefined ? hashKey(key) : withSegmentHash(hashKey(key), hashedKey(keyBytes(key), own, message), own);
}
