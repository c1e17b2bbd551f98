/** Writes the parts of a divided batch: smaller batches, into which the messages are copied unchanged. */
import {
  type BatchTable,
  beginHead,
  type Codecs,
  type CompressionType,
  compressionCode,
  compressPayload,
  copyOf,
  type Entry,
  type EntryBuffers,
  endEntry,
  fieldsToRemove,
  Inner,
  isRemoved,
  keyValue,
  Outer,
  PARTITION_PROPERTY,
  type RestampOptions,
  readKeyValue,
  type SourcePosition,
  WireWriter,
  writeStamp,
} from '../entry/index.js';
import { formatResidue, type Residue } from '../fit-checks/internal.js';
import type { Scratch } from './scratch.js';

/** Options for re-batching, which splits a batch into smaller batches (parts). */
export interface PartOptions {
  readonly codecs: Codecs;
  /** The replication metadata to write into each part. Each part appends its own part number to the source position. */
  readonly stamp: RestampOptions;
  /**
   * If true (default), the new batches are compressed like the original one. If false, a new batch is compressed only if it is
   * otherwise too large for the remote.
   */
  readonly keepCodec?: boolean | undefined;
  /** The size of the largest entry that the remote accepts, in bytes, with its metadata. */
  readonly maxEntryBytes: number;
}

/** A new batch as an entry. `length` is its size in bytes, with the metadata. */
export interface EncodedPart {
  readonly buffers: EntryBuffers;
  readonly length: number;
  readonly lowestHash: number;
}

/** Routing key fields: maps each protobuf field number in per-message metadata to its counterpart in entry metadata. */
const KEY_FIELDS: ReadonlyMap<number, number> = new Map([
  [Inner.partitionKey, Outer.partitionKey],
  [Inner.partitionKeyB64, Outer.partitionKeyB64],
  [Inner.orderingKey, Outer.orderingKey],
  [Inner.nullPartitionKey, Outer.nullPartitionKey],
]);

/** Metadata fields that describe the original batch. Each new batch gets its own values, or none. */
const BATCH_FIELDS: ReadonlySet<number> = new Set([
  Outer.compression,
  Outer.uncompressedSize,
  Outer.numMessagesInBatch,
  Outer.compactedIndexes,
  Outer.stampMin,
  Outer.stampMax,
  ...KEY_FIELDS.values(),
]);

/** Encodes the property that lets a read-back recognise which messages a part in a classic topic has. */
export function partitionProperty(residue: Residue): Uint8Array {
  return keyValue(PARTITION_PROPERTY, formatResidue(residue));
}

export class PartEncoder {
  /** The metadata fields that all parts get. */
  private readonly shared: Uint8Array;
  private readonly compression: CompressionType;
  private partition: Uint8Array | undefined;

  constructor(
    private readonly entry: Entry,
    private readonly table: BatchTable,
    private readonly scratch: Scratch,
    private readonly options: PartOptions,
  ) {
    const { bytes, metadata } = entry;
    const remove = fieldsToRemove(metadata, options.stamp);
    const shared = new WireWriter();
    for (const reader = metadata.fields(); reader.next();) {
      const { field, tagStart, valueStart, valueEnd } = reader;
      if (BATCH_FIELDS.has(field) || isSequence(field) || isRemoved(reader, bytes, remove)) continue;
      const isOfCopy = field === Outer.properties && metadata.hasPosition;
      if (isOfCopy && readKeyValue(bytes, valueStart, valueEnd, 'malformedEntry')[0] === PARTITION_PROPERTY) continue;
      shared.copy(bytes, tagStart, valueEnd);
    }
    this.shared = shared.written();
    this.compression = metadata.compression;
    scratch.load(table);
  }

  /** Writes the given messages, at least one, as one batch. `partition` is a result of `partitionProperty`. */
  encode(messages: Int32Array, position: SourcePosition, partition?: Uint8Array): EncodedPart {
    this.partition = partition;
    const { compression, scratch } = this;
    const { keepCodec = true, maxEntryBytes } = this.options;
    const region = scratch.gather(this.table, messages);
    if (compression === 'none' || !keepCodec) {
      const plain = this.frame(messages, position, copyOf(region), undefined);
      if (compression === 'none' || plain.length <= maxEntryBytes) return plain;
    }
    const compressed = compressPayload(region, compression, this.options.codecs);
    // A codec may return its input.
    const packed = this.frame(messages, position, scratch.kept(compressed), region.length);
    if (packed.length <= maxEntryBytes || compressed.length <= region.length) return packed;
    // Compression made the payload larger, and the batch exceeds the remote's size limit, so encode the batch uncompressed.
    return this.frame(messages, position, copyOf(region), undefined);
  }

  private frame(
    messages: Int32Array,
    position: SourcePosition,
    payload: Uint8Array,
    uncompressedSize: number | undefined,
  ): EncodedPart {
    const { bucketHashes } = this.scratch.hashes;
    const { stamp, codecs } = this.options;
    let lowestHash = 0xffff;
    let highestHash = 0;
    for (let m = 0; m < messages.length; m++) {
      const hash = bucketHashes[messages[m] as number] as number;
      if (hash < lowestHash) lowestHash = hash;
      if (hash > highestHash) highestHash = hash;
    }
    const hasChecksum = this.entry.checksum !== undefined;
    const writer = beginHead(hasChecksum);
    writer.raw(this.shared);
    this.writeSequence(writer, messages);
    this.writeKey(writer, messages[0] as number);
    if (uncompressedSize !== undefined) {
      writer.uint32(Outer.compression, compressionCode(this.compression));
      writer.uint32(Outer.uncompressedSize, uncompressedSize);
    }
    writer.uint32(Outer.numMessagesInBatch, messages.length);
    writer.uint32(Outer.stampMin, lowestHash);
    writer.uint32(Outer.stampMax, highestHash);
    if (this.partition !== undefined) writer.bytesField(Outer.properties, this.partition);
    writeStamp(writer, stamp, position);
    const buffers = endEntry(payload, hasChecksum, codecs);
    return { buffers, length: buffers.head.length + payload.length, lowestHash };
  }

  /**
   * Writes a part's sequence id: the highest among its messages, as in Pulsar. Ids are compared as signed 64-bit integers. If the
   * messages have none, the part gets those of the original batch.
   */
  private writeSequence(writer: WireWriter, messages: Int32Array): void {
    const { sequenceHigh, sequenceLow, hasSequenceId } = this.table;
    let high = 0;
    let low = 0;
    let found = false;
    for (let m = 0; m < messages.length; m++) {
      const i = messages[m] as number;
      if (hasSequenceId[i] === 0) continue;
      const h = sequenceHigh[i] as number;
      const l = (sequenceLow[i] as number) >>> 0;
      if (!found || h > high || (h === high && l > low)) {
        high = h;
        low = l;
        found = true;
      }
    }
    if (found) {
      writer.uint64Halves(Outer.sequenceId, high, low);
      writer.uint64Halves(Outer.highestSequenceId, high, low);
      return;
    }
    const { bytes, metadata } = this.entry;
    for (const reader = metadata.fields(); reader.next();) {
      if (isSequence(reader.field)) writer.copy(bytes, reader.tagStart, reader.valueEnd);
    }
  }

  private writeKey(writer: WireWriter, message: number): void {
    const reader = this.table.fields(message);
    while (reader.next()) {
      const outer = KEY_FIELDS.get(reader.field);
      if (outer !== undefined) writer.retagged(outer, reader, this.table.bytes);
    }
  }
}

function isSequence(field: number): boolean {
  return field === Outer.sequenceId || field === Outer.highestSequenceId;
}
