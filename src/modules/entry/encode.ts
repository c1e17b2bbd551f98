/** Writes new entries, as producers do. Fields are in ascending order, as in Pulsar's own entries. */
import { IsthmusError, show } from '../errors.js';
import { bucketHash, hashBytes, keyBytes } from '../ring/index.js';
import { BatchMessage, BatchTable } from './batch.js';
import { type Codecs, compressPayload } from './codec.js';
import { Inner, Outer } from './fields.js';
import { type EntryBuffers, frameEntry } from './frame.js';
import { keyValue } from './keyvalue.js';
import { type CompressionType, compressionCode, type Stamp } from './metadata.js';
import { copyBytes, shortAscii, WireWriter, writeUint32 } from './wire.js';

/** The entry metadata that a producer sets, excluding batch fields. The `metadata` of a parsed `Entry` also fits this type. */
export interface OuterFields {
  readonly producerName: string;
  /** The entry's sequence id. If the messages of a batch have their own sequence ids, the highest of those is used instead. */
  readonly sequenceId: bigint;
  readonly publishTimeMs: number;
  readonly properties?: readonly (readonly [string, string])[] | undefined;
  readonly replicatedFrom?: string | undefined;
  /** The partition key as stored. Ignored if `partitionKeyBytes` is also given. */
  readonly partitionKey?: string | undefined;
  readonly partitionKeyBytes?: Uint8Array | undefined;
  readonly partitionKeyB64?: boolean | undefined;
  readonly orderingKey?: Uint8Array | undefined;
  readonly replicateTo?: readonly string[] | undefined;
  readonly eventTimeMs?: number | undefined;
  readonly schemaVersion?: Uint8Array | undefined;
  readonly deliverAtMs?: number | undefined;
  readonly markerType?: number | undefined;
  readonly txn?: { readonly mostBits: bigint; readonly leastBits: bigint } | undefined;
  readonly nullValue?: boolean | undefined;
  readonly chunk?: { uuid: string; chunkId: number; numChunks: number; totalSize: number } | undefined;
  readonly nullPartitionKey?: boolean | undefined;
  readonly encryptionKeys?: readonly { readonly key: string; readonly value: Uint8Array }[] | undefined;
  readonly encryptionParam?: Uint8Array | undefined;
}

/** The fields of one message of a batch. */
export interface MessageFields {
  readonly payload: Uint8Array;
  readonly properties?: readonly (readonly [string, string])[];
  readonly partitionKey?: string;
  readonly partitionKeyB64?: boolean;
  readonly orderingKey?: Uint8Array;
  readonly eventTimeMs?: number;
  readonly sequenceId?: bigint;
  readonly nullValue?: boolean;
  readonly compactedOut?: boolean;
  readonly nullPartitionKey?: boolean;
}

/** The options of `encodeBatch`. */
export interface EncodeBatchOptions {
  readonly outer: OuterFields;
  readonly compression: CompressionType;
  readonly codecs: Codecs;
  /** Writes the lowest and highest bucket hash into the metadata. Default: true. */
  readonly stamp?: boolean;
  /** Writes a CRC32C checksum. Default: true. */
  readonly checksum?: boolean;
}

/** The options of `encodeMessage`. */
export interface EncodeMessageOptions {
  readonly outer: OuterFields;
  readonly compression?: CompressionType;
  readonly codecs?: Codecs;
  /** Writes the message's bucket hash into the metadata. Default: true. */
  readonly stamp?: boolean;
  readonly checksum?: boolean;
}

/** Builds a message for `encodeBatch`. Each result takes about 2 KB, so write very large batches with `writeEntry`. */
export function batchMessage(fields: MessageFields): BatchMessage {
  return new BatchMessage(new BatchTable(recordsOf([fields]), 1, 0), 0);
}

/** Writes messages as one batch. It needs less memory than `encodeBatch`, because it builds no object for each message. @internal */
export function encodeFields(messages: readonly MessageFields[], options: EncodeBatchOptions): EntryBuffers {
  const table = new BatchTable(recordsOf(messages), messages.length, 0);
  return frameBatch(table.bytes, table.count, (index) => new BatchMessage(table, index), options);
}

/** Returns the uncompressed payload of a batch. */
function recordsOf(messages: readonly MessageFields[]): Uint8Array {
  const writer = new WireWriter();
  let payloadBytes = 0;
  const ends = messages.map((fields) => {
    writeInner(writer, fields);
    payloadBytes += fields.payload.length;
    return writer.size;
  });
  const metadata = writer.written();
  const region = new Uint8Array(4 * messages.length + metadata.length + payloadBytes);
  let [at, start] = [0, 0];
  for (const [index, { payload }] of messages.entries()) {
    const end = ends[index] as number;
    at = copyBytes(region, writeUint32(region, at, end - start), metadata, start, end);
    region.set(payload, at);
    at += payload.length;
    start = end;
  }
  return region;
}

function writeInner(writer: WireWriter, fields: MessageFields): void {
  checkPayload(fields.payload);
  for (const [key, value] of fields.properties ?? []) writer.bytesField(Inner.properties, keyValue(key, value));
  const key = fields.partitionKey;
  if (key !== undefined) writer.bytesField(Inner.partitionKey, shortAscii(key) ?? keyBytes(key));
  writer.uint64(Inner.payloadSize, fields.payload.length);
  if (fields.compactedOut !== undefined) writer.uint32(Inner.compactedOut, Number(fields.compactedOut));
  if (fields.eventTimeMs !== undefined) writer.uint64(Inner.eventTime, fields.eventTimeMs);
  if (fields.partitionKeyB64 !== undefined) writer.uint32(Inner.partitionKeyB64, Number(fields.partitionKeyB64));
  if (fields.orderingKey !== undefined) writer.bytesField(Inner.orderingKey, fields.orderingKey);
  if (fields.sequenceId !== undefined) writer.uint64(Inner.sequenceId, fields.sequenceId);
  if (fields.nullValue !== undefined) writer.uint32(Inner.nullValue, Number(fields.nullValue));
  if (fields.nullPartitionKey !== undefined) writer.uint32(Inner.nullPartitionKey, Number(fields.nullPartitionKey));
}

/** Writes messages as one batch. Throws `codecUnavailable`. */
export function encodeBatch(messages: readonly BatchMessage[], options: EncodeBatchOptions): EntryBuffers {
  return frameBatch(concatRecords(messages), messages.length, (index) => messages[index] as BatchMessage, options);
}

function frameBatch(
  region: Uint8Array,
  count: number,
  messageAt: (index: number) => BatchMessage,
  options: EncodeBatchOptions,
): EntryBuffers {
  const { compression, codecs, outer } = options;
  let lowest = 0xffff;
  let highest = 0;
  let sequenceId: bigint | undefined;
  for (let index = 0; index < count; index++) {
    const message = messageAt(index);
    const hash = message.bucketHash;
    lowest = Math.min(lowest, hash);
    highest = Math.max(highest, hash);
    const own = message.sequenceId;
    if (own !== undefined) {
      const signed = BigInt.asIntN(64, own);
      if (sequenceId === undefined || signed > sequenceId) sequenceId = signed;
    }
  }
  const stamped = options.stamp !== false && count > 0;
  const metadata = encodeOuter(outer, {
    sequenceId: sequenceId ?? outer.sequenceId,
    compression,
    uncompressedSize: compression === 'none' ? undefined : region.length,
    numMessagesInBatch: count,
    highestSequenceId: sequenceId,
    stamp: stamped ? { min: lowest, max: highest } : undefined,
  });
  return frameEntry(metadata, compressPayload(region, compression, codecs), options.checksum !== false, codecs);
}

/** Writes a single message. Throws `codecUnavailable`. */
export function encodeMessage(body: Uint8Array, options: EncodeMessageOptions): EntryBuffers {
  checkPayload(body);
  const { outer, compression = 'none', codecs = {} } = options;
  const key = outer.orderingKey ?? outerKey(outer);
  const hash = key === undefined ? 0 : bucketHash(hashBytes(key, 0, key.length));
  const metadata = encodeOuter(outer, {
    sequenceId: outer.sequenceId,
    compression,
    uncompressedSize: body.length,
    stamp: options.stamp === false ? undefined : { min: hash, max: hash },
  });
  return frameEntry(metadata, compressPayload(body, compression, codecs), options.checksum !== false, codecs);
}

function concatRecords(messages: readonly BatchMessage[]): Uint8Array {
  const length = messages.reduce(
    (sum, { metadataBytes, payload }) => sum + 4 + metadataBytes.length + payload.length,
    0,
  );
  const region = new Uint8Array(length);
  let at = 0;
  for (const { metadataBytes: metadata, payload } of messages) {
    at = writeUint32(region, at, metadata.length);
    region.set(metadata, at);
    region.set(payload, at + metadata.length);
    at += metadata.length + payload.length;
  }
  return region;
}

interface Computed {
  readonly sequenceId: bigint;
  readonly compression: CompressionType;
  readonly uncompressedSize: number | undefined;
  readonly numMessagesInBatch?: number;
  readonly highestSequenceId?: bigint | undefined;
  readonly stamp: Stamp | undefined;
}

function encodeOuter(outer: OuterFields, computed: Computed): Uint8Array {
  const writer = new WireWriter();
  const { chunk, txn } = outer;
  writer.text(Outer.producerName, outer.producerName);
  writer.uint64(Outer.sequenceId, computed.sequenceId);
  writer.uint64(Outer.publishTime, outer.publishTimeMs);
  for (const [key, value] of outer.properties ?? []) writer.bytesField(Outer.properties, keyValue(key, value));
  if (outer.replicatedFrom !== undefined) writer.text(Outer.replicatedFrom, outer.replicatedFrom);
  const key = outerKey(outer);
  if (key !== undefined) writer.bytesField(Outer.partitionKey, key);
  for (const cluster of outer.replicateTo ?? []) writer.text(Outer.replicateTo, cluster);
  if (computed.compression !== 'none') {
    writer.uint64(Outer.compression, compressionCode(computed.compression));
  }
  if (computed.uncompressedSize !== undefined) writer.uint32(Outer.uncompressedSize, computed.uncompressedSize);
  if (computed.numMessagesInBatch !== undefined) writer.uint32(Outer.numMessagesInBatch, computed.numMessagesInBatch);
  if (outer.eventTimeMs !== undefined) writer.uint64(Outer.eventTime, outer.eventTimeMs);
  for (const recipient of outer.encryptionKeys ?? []) {
    writer.bytesField(Outer.encryptionKeys, keyValue(recipient.key, recipient.value));
  }
  if (outer.encryptionParam !== undefined) writer.bytesField(Outer.encryptionParam, outer.encryptionParam);
  if (outer.schemaVersion !== undefined) writer.bytesField(Outer.schemaVersion, outer.schemaVersion);
  if (outer.partitionKeyB64 !== undefined) writer.uint32(Outer.partitionKeyB64, Number(outer.partitionKeyB64));
  if (outer.orderingKey !== undefined) writer.bytesField(Outer.orderingKey, outer.orderingKey);
  if (outer.deliverAtMs !== undefined) writer.uint64(Outer.deliverAtTime, outer.deliverAtMs);
  if (outer.markerType !== undefined) writer.uint64(Outer.markerType, outer.markerType);
  if (txn !== undefined) {
    writer.uint64(Outer.txnLeastBits, txn.leastBits);
    writer.uint64(Outer.txnMostBits, txn.mostBits);
  }
  if (computed.highestSequenceId !== undefined) writer.uint64(Outer.highestSequenceId, computed.highestSequenceId);
  if (outer.nullValue !== undefined) writer.uint32(Outer.nullValue, Number(outer.nullValue));
  if (chunk !== undefined) {
    writer.text(Outer.uuid, chunk.uuid);
    writer.uint64(Outer.numChunks, chunk.numChunks);
    writer.uint64(Outer.totalChunkSize, chunk.totalSize);
    writer.uint64(Outer.chunkId, chunk.chunkId);
  }
  if (outer.nullPartitionKey !== undefined) writer.uint32(Outer.nullPartitionKey, Number(outer.nullPartitionKey));
  if (computed.stamp !== undefined) {
    writer.uint32(Outer.stampMin, computed.stamp.min);
    writer.uint32(Outer.stampMax, computed.stamp.max);
  }
  return writer.written();
}

function outerKey({ partitionKey, partitionKeyBytes }: OuterFields): Uint8Array | undefined {
  return partitionKeyBytes ?? (partitionKey === undefined ? undefined : keyBytes(partitionKey));
}

function checkPayload(payload: unknown): void {
  if (payload instanceof Uint8Array) return;
  throw new IsthmusError('invalidArgument', `payload ${show(payload)}: expected a Uint8Array`);
}
