/**
 * Reads the `MessageMetadata` of an entry. One scan checks every field and keeps the offsets; values are decoded when they are
 * read, which never throws. If a field occurs twice, the last value counts, as in proto2.
 */
import { IsthmusError } from '../errors.js';
import { hashBytes } from '../ring/index.js';
import { isPositionName, Outer } from './fields.js';
import { isPositionProperty, readKeyValue } from './keyvalue.js';
import { BYTES, decodeText, toUint64, VARINT, viewOf, WireReader } from './wire.js';

/** The compression type of a payload. Types unknown to isthmus are represented by their numeric wire value. */
export type CompressionType = 'none' | 'lz4' | 'zlib' | 'zstd' | 'snappy' | number;

/** The lowest and highest bucket hash in an entry, both inclusive, 0..0xFFFF (PIP-486). */
export interface Stamp {
  readonly min: number;
  readonly max: number;
}

/** Describes one chunk of a message that was too large for one entry. */
export interface ChunkInfo {
  readonly uuid: string;
  /** The number of this chunk, counted from 0. */
  readonly chunkId: number;
  readonly numChunks: number;
  /** Size of the whole message after compression, in bytes. */
  readonly totalSize: number;
}

/** The key with which the payload is encrypted. The key itself is encrypted for one recipient. */
export interface EncryptionKey {
  readonly key: string;
  readonly value: Uint8Array;
  readonly metadata: readonly (readonly [string, string])[];
}

const COMPRESSIONS = ['none', 'lz4', 'zlib', 'zstd', 'snappy'] as const;
/** The number of a codec in the wire format. */
export function compressionCode(compression: CompressionType): number {
  return typeof compression === 'number' ? compression : COMPRESSIONS.indexOf(compression);
}

const NONE: readonly never[] = Object.freeze([]);

/** The protobuf wire type of each metadata field in Pulsar 5.0.1, indexed by field number. 255: unknown field, any type. */
const WIRE_TYPES = new Uint8Array(Outer.stampMax + 1).fill(255);
for (const field of Object.values(Outer)) WIRE_TYPES[field] = VARINT;
for (const field of [
  Outer.producerName,
  Outer.properties,
  Outer.replicatedFrom,
  Outer.partitionKey,
  Outer.replicateTo,
  Outer.encryptionKeys,
  Outer.encryptionAlgo,
  Outer.encryptionParam,
  Outer.schemaVersion,
  Outer.orderingKey,
  Outer.uuid,
  Outer.schemaId,
]) {
  WIRE_TYPES[field] = BYTES;
}

/** Bit mask of the metadata fields that every entry must have. */
const REQUIRED = (1 << Outer.producerName) | (1 << Outer.sequenceId) | (1 << Outer.publishTime);

/**
 * The `MessageMetadata` of an entry. Ids are unsigned 64-bit integers, so a stored -1 is returned as 2^64-1. Times are
 * milliseconds since the epoch. Absent fields are `undefined`. Fields needed for routing are cached; reading any other field
 * rescans the metadata.
 */
export class EntryMetadata {
  /** Bit mask: bit n is set if the metadata contains protobuf field number n, for n < 32. @internal */
  readonly present: number;
  /** True if one of the properties is the source position. @internal */
  readonly hasPosition: boolean;
  /** The low 32 bits of the sequence id, signed. @internal */
  readonly sequenceLow: number;
  private readonly timeMs: number;
  private readonly keyStart: number;
  private readonly keyEnd: number;
  private readonly batchCount: number;
  private readonly stampMin: number;
  private readonly stampMax: number;

  /** Parses the message metadata in `bytes[start..end)`. Throws `malformedEntry` if it is invalid. @internal */
  constructor(
    private readonly bytes: Uint8Array,
    private readonly start: number,
    private readonly end: number,
  ) {
    const reader = this.fields();
    let hasPosition = false;
    let present = 0;
    let sequenceLow = 0;
    let publishTimeMs = 0;
    let keyStart = -1;
    let keyEnd = -1;
    let batchCount = 0;
    let stampMin = -1;
    let stampMax = -1;
    while (reader.next()) {
      const { field } = reader;
      if (field > Outer.stampMax) continue;
      const expected = WIRE_TYPES[field] as number;
      if (expected !== reader.wireType && expected !== 255) checkPacked(reader, bytes);
      if (field < 32) present |= 1 << field;
      switch (field) {
        case Outer.sequenceId:
          sequenceLow = reader.low;
          break;
        case Outer.publishTime:
          publishTimeMs = (reader.high >>> 0) * 2 ** 32 + (reader.low >>> 0);
          break;
        case Outer.properties:
          if (isPositionProperty(bytes, reader.valueStart, reader.valueEnd)) hasPosition = true;
          break;
        case Outer.partitionKey:
          keyStart = reader.valueStart;
          keyEnd = reader.valueEnd;
          break;
        case Outer.numMessagesInBatch:
          batchCount = reader.low;
          break;
        case Outer.encryptionKeys:
          readEncryptionKey(bytes, reader.valueStart, reader.valueEnd);
          break;
        case Outer.stampMin:
          stampMin = reader.low >>> 0;
          break;
        case Outer.stampMax:
          stampMax = reader.low >>> 0;
          break;
      }
    }
    if ((present & REQUIRED) !== REQUIRED) {
      reader.refuse('lacks one of producer_name, sequence_id and publish_time, which are required');
    }
    this.hasPosition = hasPosition;
    this.present = present;
    this.sequenceLow = sequenceLow;
    this.timeMs = publishTimeMs;
    this.keyStart = keyStart;
    this.keyEnd = keyEnd;
    this.batchCount = batchCount;
    this.stampMin = stampMin;
    this.stampMax = stampMax;
  }

  /** Returns a new protobuf reader that iterates over the metadata fields. @internal */
  fields(): WireReader {
    return new WireReader(this.bytes, this.start, this.end, 'malformedEntry', 'the metadata');
  }

  /** Returns a reader that is positioned at the last occurrence of a field. Undefined if the field is absent. */
  private last(field: number): WireReader | undefined {
    if (field < 32 && (this.present & (1 << field)) === 0) return undefined;
    const walk = this.fields();
    let start = -1;
    while (walk.next()) if (walk.field === field) start = walk.tagStart;
    if (start < 0) return undefined;
    walk.moveTo(start, this.end);
    walk.next();
    return walk;
  }

  private text(field: number): string | undefined {
    const at = this.last(field);
    return at === undefined ? undefined : decodeText(this.bytes, at.valueStart, at.valueEnd);
  }

  private view(field: number): Uint8Array | undefined {
    const at = this.last(field);
    return at === undefined ? undefined : viewOf(this.bytes, at.valueStart, at.valueEnd);
  }

  private uint64(field: number): bigint | undefined {
    const at = this.last(field);
    return at === undefined ? undefined : toUint64(at.high, at.low);
  }

  private flag(field: number): boolean | undefined {
    const at = this.last(field);
    return at === undefined ? undefined : at.low !== 0 || at.high !== 0;
  }

  private all<T>(field: number, read: (start: number, end: number) => T): readonly T[] {
    if ((this.present & (1 << field)) === 0) return NONE;
    const values: T[] = [];
    const reader = this.fields();
    while (reader.next()) if (reader.field === field) values.push(read(reader.valueStart, reader.valueEnd));
    return values;
  }

  /** The producer that first published the message. Replicators keep it. */
  get producerName(): string {
    return this.text(Outer.producerName) ?? '';
  }

  get sequenceId(): bigint {
    return this.uint64(Outer.sequenceId) ?? 0n;
  }

  get publishTimeMs(): number {
    return this.timeMs;
  }

  /** The message properties as name-value pairs, in stored order. Names can repeat. */
  get properties(): readonly (readonly [string, string])[] {
    return this.all(Outer.properties, (start, end) => readKeyValue(this.bytes, start, end, 'malformedEntry'));
  }

  /** The cluster that a replicator copied this entry from. Such an entry is not replicated again, to prevent loops. */
  get replicatedFrom(): string | undefined {
    return this.text(Outer.replicatedFrom);
  }

  /** The position of the original entry on the source cluster, read from a message property. If repeated, the last value wins. */
  get sourcePosition(): string | undefined {
    if (!this.hasPosition) return undefined;
    return this.properties.findLast(([name]) => isPositionName(name))?.[1];
  }

  /** The key as stored: base64 text if `partitionKeyB64` is true. */
  get partitionKey(): string | undefined {
    return this.keyStart < 0 ? undefined : decodeText(this.bytes, this.keyStart, this.keyEnd);
  }

  /** The partition key as stored, in bytes. The key's hash is computed from these bytes. */
  get partitionKeyBytes(): Uint8Array | undefined {
    return this.keyStart < 0 ? undefined : viewOf(this.bytes, this.keyStart, this.keyEnd);
  }

  /** The 32-bit hash of the partition key, or -1 if there is none. */
  get keyHash(): number {
    return this.keyStart < 0 ? -1 : hashBytes(this.bytes, this.keyStart, this.keyEnd);
  }

  get partitionKeyB64(): boolean | undefined {
    return this.flag(Outer.partitionKeyB64);
  }

  get nullPartitionKey(): boolean | undefined {
    return this.flag(Outer.nullPartitionKey);
  }

  get orderingKey(): Uint8Array | undefined {
    return this.view(Outer.orderingKey);
  }

  /** The clusters to which the entry may be replicated. An empty list means all clusters. */
  get replicateTo(): readonly string[] {
    return this.all(Outer.replicateTo, (start, end) => decodeText(this.bytes, start, end));
  }

  get compression(): CompressionType {
    const code = this.last(Outer.compression)?.low ?? 0;
    return COMPRESSIONS[code] ?? code;
  }

  /** The declared size of the payload before compression, in bytes. */
  get uncompressedSize(): number | undefined {
    const size = this.last(Outer.uncompressedSize)?.low;
    return size === undefined ? undefined : size >>> 0;
  }

  /** The number of messages in the batch. If present, the payload has the batch format, even if the number is 0 or 1. */
  get numMessagesInBatch(): number | undefined {
    return (this.present & (1 << Outer.numMessagesInBatch)) === 0 ? undefined : this.batchCount;
  }

  /** The lowest and highest bucket hash of the entry's messages, as declared in its metadata. Undefined if absent or invalid. */
  get stamp(): Stamp | undefined {
    if (this.stampMin < 0 || this.stampMin > this.stampMax || this.stampMax > 0xffff) return undefined;
    return { min: this.stampMin, max: this.stampMax };
  }

  get encrypted(): boolean {
    return (this.present & (1 << Outer.encryptionKeys)) !== 0;
  }

  get encryptionKeys(): readonly EncryptionKey[] {
    return this.all(Outer.encryptionKeys, (start, end) => readEncryptionKey(this.bytes, start, end));
  }

  get encryptionAlgo(): string | undefined {
    return this.text(Outer.encryptionAlgo);
  }

  get encryptionParam(): Uint8Array | undefined {
    return this.view(Outer.encryptionParam);
  }

  /** The marker type. If present, the entry is a marker, not user data. */
  get markerType(): number | undefined {
    return this.last(Outer.markerType)?.low;
  }

  /** The message's 128-bit transaction id. Undefined if either of its two 64-bit fields is absent. */
  get txn(): { readonly mostBits: bigint; readonly leastBits: bigint } | undefined {
    const mostBits = this.uint64(Outer.txnMostBits);
    const leastBits = this.uint64(Outer.txnLeastBits);
    return mostBits === undefined || leastBits === undefined ? undefined : { mostBits, leastBits };
  }

  /** The chunk metadata. Present only if the entry is one chunk of a large message. */
  get chunk(): ChunkInfo | undefined {
    const numChunks = this.last(Outer.numChunks)?.low ?? 0;
    const chunkId = this.last(Outer.chunkId)?.low ?? -1;
    const uuid = numChunks > 1 && chunkId >= 0 ? this.uuid : undefined;
    return uuid === undefined
      ? undefined
      : { uuid, chunkId, numChunks, totalSize: this.last(Outer.totalChunkSize)?.low ?? 0 };
  }

  get uuid(): string | undefined {
    return this.text(Outer.uuid);
  }

  get highestSequenceId(): bigint | undefined {
    return this.uint64(Outer.highestSequenceId);
  }

  /** The version of the schema, as bytes that are valid only on the source cluster. It must be translated for another cluster. */
  get schemaVersion(): Uint8Array | undefined {
    return this.view(Outer.schemaVersion);
  }

  get schemaId(): Uint8Array | undefined {
    return this.view(Outer.schemaId);
  }

  get eventTimeMs(): number | undefined {
    const time = this.uint64(Outer.eventTime);
    return time === undefined ? undefined : Number(time);
  }

  /** When the message should be delivered, in milliseconds since the epoch. Can be negative. */
  get deliverAtMs(): number | undefined {
    const time = this.uint64(Outer.deliverAtTime);
    return time === undefined ? undefined : Number(BigInt.asIntN(64, time));
  }

  get nullValue(): boolean | undefined {
    return this.flag(Outer.nullValue);
  }

  /** The indexes of the messages that compaction kept in this batch. Empty for all other entries. */
  get compactedBatchIndexes(): readonly number[] {
    if ((this.present & (1 << Outer.compactedIndexes)) === 0) return NONE;
    const indexes: number[] = [];
    const reader = this.fields();
    while (reader.next()) {
      if (reader.field !== Outer.compactedIndexes) continue;
      if (reader.wireType === VARINT) indexes.push(reader.low);
      else for (const index of packedNumbers(this.bytes, reader.valueStart, reader.valueEnd)) indexes.push(index);
    }
    return indexes;
  }
}

/** Throws if a field's wire type differs from Pulsar's protobuf schema. Compacted batch indexes may be packed or unpacked. */
function checkPacked(reader: WireReader, bytes: Uint8Array): void {
  if (reader.field !== Outer.compactedIndexes || reader.wireType !== BYTES) {
    reader.expect(WIRE_TYPES[reader.field] as number);
  }
  packedNumbers(bytes, reader.valueStart, reader.valueEnd);
}

function packedNumbers(bytes: Uint8Array, start: number, end: number): number[] {
  const numbers: number[] = [];
  let value = 0;
  let shift = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] as number;
    if (shift < 32) value |= (byte & 0x7f) << shift;
    shift += 7;
    if (byte < 0x80) {
      numbers.push(value);
      value = 0;
      shift = 0;
    } else if (shift >= 70) {
      throw new IsthmusError('malformedEntry', 'a packed field of the metadata has a number of more than ten bytes');
    }
  }
  if (shift !== 0) throw new IsthmusError('malformedEntry', 'a packed field of the metadata ends inside a number');
  return numbers;
}

function readEncryptionKey(bytes: Uint8Array, start: number, end: number): EncryptionKey {
  const reader = new WireReader(bytes, start, end, 'malformedEntry', 'an encryption key');
  let key: string | undefined;
  let value: Uint8Array | undefined;
  const metadata: (readonly [string, string])[] = [];
  while (reader.next()) {
    if (reader.field < 1 || reader.field > 3) continue;
    reader.expect(BYTES);
    if (reader.field === 1) key = decodeText(bytes, reader.valueStart, reader.valueEnd);
    else if (reader.field === 2) value = bytes.subarray(reader.valueStart, reader.valueEnd);
    else metadata.push(readKeyValue(bytes, reader.valueStart, reader.valueEnd, 'malformedEntry'));
  }
  if (key === undefined || value === undefined) {
    return reader.refuse('has no key or no value, which are required');
  }
  return { key, value, metadata };
}
