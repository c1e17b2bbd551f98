/** Turns the messages of a producer into a stored entry, and a stored entry into the messages that a consumer gets. */
import { IsthmusError, show } from '../errors.js';
import { type BatchMessage, readBatch } from './batch.js';
import type { Codecs, DecodeLimits } from './codec.js';
import { encodeFields, encodeMessage, type MessageFields } from './encode.js';
import { type Entry, openPayload, parseEntry } from './entry.js';
import { isPositionName } from './fields.js';
import type { EntryBuffers } from './frame.js';
import type { CompressionType, EntryMetadata } from './metadata.js';

/** The metadata and the compression of a new entry. */
export interface WriteEntryOptions {
  readonly producerName: string;
  /** When the messages are published, in milliseconds since the epoch. */
  readonly publishTimeMs: number;
  /** How the payload is compressed. By default, it is not. */
  readonly compression?: CompressionType;
  /** The codecs for the compression and the checksum, for example from `defaultCodecs()`. */
  readonly codecs?: Codecs;
  /**
   * Marks the entry as a copy from this cluster, so that no replicator sends it on. A broker that stores messages in a format of
   * its own passes the `replicatedFrom` that `readEntry` has returned.
   */
  readonly replicatedFrom?: string | undefined;
}

/** A message as a consumer gets it. */
export interface Message extends MessageFields {
  /** The sequence id of the message, or that of the entry if the message has none. It is unsigned. */
  readonly sequenceId: bigint;
  readonly producerName: string;
  readonly publishTimeMs: number;
  /** The cluster on which the message was published; absent if the message is not a copy from another cluster. */
  readonly replicatedFrom?: string;
}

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
  const { producerName, publishTimeMs, compression = 'none', codecs = {}, replicatedFrom } = options;
  if (replicatedFrom !== undefined && (typeof replicatedFrom !== 'string' || replicatedFrom === '')) {
    throw new IsthmusError(
      'invalidArgument',
      `replicatedFrom is ${show(replicatedFrom)}: must be the name of a cluster`,
    );
  }
  const [first] = messages;
  if (first === undefined)
    throw new IsthmusError('invalidArgument', 'an entry without messages: expected at least one');
  const { payload, sequenceId = 0n, ...fields } = first;
  const common = { producerName, publishTimeMs, sequenceId, replicatedFrom };
  if (messages.length === 1) return encodeMessage(payload, { outer: { ...fields, ...common }, compression, codecs });
  const { partitionKey, partitionKeyB64, orderingKey } = fields;
  const outer = { ...common, partitionKey, partitionKeyB64, orderingKey };
  return encodeFields(messages, { outer, compression, codecs });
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
  const entry = parseEntry(bytes);
  const { metadata } = entry;
  if (metadata.markerType !== undefined) return [];
  // The metadata decodes a member each time that it is read.
  const { sequenceId, producerName, publishTimeMs, replicatedFrom } = metadata;
  const common = { sequenceId, producerName, publishTimeMs, replicatedFrom };
  const messages =
    metadata.numMessagesInBatch === undefined
      ? [messageOf(common, metadata, readPayload(entry, codecs, limits))]
      : readBatch(entry, codecs, limits).map((message) => messageOf(common, message, message.payload));
  return messages.filter(({ compactedOut }) => compactedOut !== true);
}

function readPayload(entry: Entry, codecs: Codecs, limits: DecodeLimits | undefined): Uint8Array {
  const { chunk, encrypted } = entry.metadata;
  if (encrypted) throw new IsthmusError('encryptedBatch', 'the message is encrypted and cannot be opened');
  if (chunk !== undefined) {
    const part = `chunk ${chunk.chunkId + 1} of ${chunk.numChunks} of the message ${chunk.uuid}`;
    const advice = 'join the payloads of all its chunks with `parseEntry`, then decompress them';
    throw new IsthmusError('invalidArgument', `the entry is ${part}: ${advice}`);
  }
  return openPayload(entry, codecs, limits);
}

/** This runs for each message of a host with its own format. Spreads, or a loop over the names, are several times slower. */
function messageOf(
  entry: Pick<EntryMetadata, 'sequenceId' | 'producerName' | 'publishTimeMs' | 'replicatedFrom'>,
  source: EntryMetadata | BatchMessage,
  payload: Uint8Array,
): Message {
  const {
    partitionKey,
    partitionKeyB64,
    nullPartitionKey,
    orderingKey,
    eventTimeMs,
    sequenceId,
    nullValue,
    compactedOut,
  }: Partial<BatchMessage> = source;
  const message: { -readonly [Name in keyof Message]: Message[Name] } = {
    sequenceId: sequenceId ?? entry.sequenceId,
    producerName: entry.producerName,
    publishTimeMs: entry.publishTimeMs,
    payload,
  };
  if (entry.replicatedFrom !== undefined) message.replicatedFrom = entry.replicatedFrom;
  if (partitionKey !== undefined) message.partitionKey = partitionKey;
  if (partitionKeyB64 !== undefined) message.partitionKeyB64 = partitionKeyB64;
  if (nullPartitionKey !== undefined) message.nullPartitionKey = nullPartitionKey;
  if (orderingKey !== undefined) message.orderingKey = orderingKey;
  if (eventTimeMs !== undefined) message.eventTimeMs = eventTimeMs;
  if (nullValue !== undefined) message.nullValue = nullValue;
  if (compactedOut !== undefined) message.compactedOut = compactedOut;
  const properties = source.properties.filter(([name]) => !isPositionName(name));
  if (properties.length > 0) message.properties = properties;
  return message;
}
