/** The functions on entries as `isthmus` publishes them: with the native checksum, unless the caller's codecs have another. */

import type {
  Codecs,
  DecodeLimits,
  EntryBuffers,
  Layout,
  Message,
  MessageFields,
  SegmentHash,
  WriteEntryOptions,
} from '../core/index.js';
import * as core from '../core/index.js';
import { withChecksum } from './checksum.js';

/**
 * Writes messages as one entry: a single message, or a batch. All keys of a batch must belong to the segment that stores it; if
 * they also share a bucket, replicators copy the entry without opening it. Throws `invalidArgument` and `codecUnavailable`.
 *
 * @example
 * ```ts
 * const buffers = writeEntry([{ partitionKey: 'anna', payload }], { producerName: 'shop', publishTimeMs: Date.now() });
 * ```
 */
export function writeEntry(messages: readonly MessageFields[], options: WriteEntryOptions): EntryBuffers {
  return core.writeEntry(messages, withOwnCodecs(options));
}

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
  return core.writeEntries(layout, messages, { ...withOwnCodecs(options), segmentHash: options.segmentHash });
}

/**
 * Reads those messages of a stored entry that a consumer gets: no markers, and no messages that compaction removed. Throws
 * `malformedEntry`, `checksumMismatch`, `encryptedBatch`, `undecodableBatch` or `codecUnavailable`, and `invalidArgument` for a
 * chunk of a larger message.
 *
 * @example
 * ```ts
 * for (const { partitionKey, payload } of readEntry(bytes, await defaultCodecs())) console.log(partitionKey, payload);
 * ```
 */
export function readEntry(bytes: Uint8Array, codecs: Codecs, limits?: DecodeLimits): Message[] {
  return core.readEntry(bytes, withChecksum(codecs), limits);
}

/** A spread would lose the getters of the options, such as those of an entry's `metadata`. */
function withOwnCodecs(options: WriteEntryOptions): WriteEntryOptions {
  const { producerName, publishTimeMs, compression = 'none', replicatedFrom, codecs } = options;
  return { producerName, publishTimeMs, compression, replicatedFrom, codecs: withChecksum(codecs) };
}
