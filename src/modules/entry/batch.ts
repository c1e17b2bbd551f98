/**
 * Reads the messages of a batch. The payload is a sequence of records, each `[size][metadata][body]`. A table keeps their
 * offsets, so that records can be copied without decoding them.
 */
import { IsthmusError, show } from '../errors.js';
import { hashBytes } from '../ring/index.js';
import { type Codecs, DEFAULT_MAX_MESSAGES, type DecodeLimits } from './codec.js';
import { type Entry, openPayload } from './entry.js';
import { Inner } from './fields.js';
import { isShortKeyValue, locateKeyValue, readKeyValue } from './keyvalue.js';
import { BYTES, decodeText, readUint32, toUint64, VARINT, WireReader } from './wire.js';

/** The minimum size of a message in a batch, in bytes: a length prefix, and metadata with only `payload_size`. */
const MIN_RECORD = 6;

const COLUMNS = 10;

/** Allocates the columns of a `BatchTable`. */
export function newColumns(rows: number): Int32Array[] {
  const memory = new Int32Array(rows * COLUMNS);
  const columns: Int32Array[] = [];
  for (let i = 0; i < COLUMNS; i++) columns.push(memory.subarray(i * rows, (i + 1) * rows));
  return columns;
}

/** Provides the columns of a table, each with at least `rows` numbers of any value. */
type Columns = (rows: number) => readonly Int32Array[];

/**
 * An index of a batch: the byte offsets of each message and its fields in the uncompressed payload; -1 for an absent field. A column
 * may be longer than `count`.
 */
export class BatchTable {
  readonly count: number;
  /** The byte offset at which each message of the batch starts, including its size prefix. */
  readonly start: Int32Array;
  readonly end: Int32Array;
  readonly metadataEnd: Int32Array;
  readonly keyStart: Int32Array;
  readonly keyEnd: Int32Array;
  readonly orderingKeyStart: Int32Array;
  readonly orderingKeyEnd: Int32Array;
  /** The sequence id as two signed 32-bit halves. Valid only if `hasSequenceId` is 1. */
  readonly sequenceHigh: Int32Array;
  readonly sequenceLow: Int32Array;
  readonly hasSequenceId: Int32Array;
  /** One bit for each flag, and one for the properties: set if any message has that field. Most batches have none. */
  private usedFields = 0;

  /** Throws `undecodableBatch` if the declared sizes or the declared number of messages do not match the payload. */
  constructor(
    readonly bytes: Uint8Array,
    count: number,
    compactedCount: number,
    columnsFor: Columns = newColumns,
  ) {
    const capacity = Math.floor(bytes.length / MIN_RECORD);
    if (count < 0 || (count > capacity && compactedCount === 0)) {
      refuse(`declares ${count} messages, which do not fit into its ${bytes.length} bytes`);
    }
    const rows = Math.min(count, capacity);
    const columns = columnsFor(rows);
    this.start = columns[0] as Int32Array;
    this.end = columns[1] as Int32Array;
    this.metadataEnd = columns[2] as Int32Array;
    this.keyStart = columns[3] as Int32Array;
    this.keyEnd = columns[4] as Int32Array;
    this.orderingKeyStart = columns[5] as Int32Array;
    this.orderingKeyEnd = columns[6] as Int32Array;
    this.sequenceHigh = columns[7] as Int32Array;
    this.sequenceLow = columns[8] as Int32Array;
    this.hasSequenceId = columns[9] as Int32Array;
    let found = this.locateUsual(rows);
    let at = found === 0 ? 0 : (this.end[found - 1] as number);
    const reader = new WireReader(bytes, 0, 0, 'undecodableBatch', 'the metadata of a message');
    for (; found < count && at < bytes.length; found++) at = this.locate(reader, found, at);
    // A batch may contain fewer messages than it declares only if compaction has removed the others.
    if (found !== count && (compactedCount === 0 || found !== compactedCount)) {
      refuse(`declares ${count} messages, but contains ${found}`);
    }
    if (at !== bytes.length) refuse(`has ${bytes.length - at} bytes after its ${count} messages`);
    this.count = found;
  }

  /** False if no message has this flag, or properties. @internal */
  uses(field: number): boolean {
    return (this.usedFields & (1 << field)) !== 0;
  }

  /**
   * A shortcut for the messages at the start that are valid and have only the usual fields. Returns their number. `locate` reads the
   * rest, or names its fault. This is faster because it keeps everything in local variables, even its constants.
   */
  private locateUsual(rows: number): number {
    const { bytes, start, end, metadataEnd, keyStart, keyEnd, sequenceLow, hasSequenceId } = this;
    const { length } = bytes;
    const keyTag = (Inner.partitionKey << 3) | BYTES;
    const propertyTag = (Inner.properties << 3) | BYTES;
    const sizeTag = (Inner.payloadSize << 3) | VARINT;
    const sequenceTag = (Inner.sequenceId << 3) | VARINT;
    const timeTag = (Inner.eventTime << 3) | VARINT;
    const base64Tag = (Inner.partitionKeyB64 << 3) | VARINT;
    for (const column of [keyStart, keyEnd, this.orderingKeyStart, this.orderingKeyEnd]) column.fill(-1, 0, rows);
    for (const column of [hasSequenceId, this.sequenceHigh]) column.fill(0, 0, rows);
    let at = 0;
    for (let index = 0; index < rows; index++) {
      start[index] = at;
      if (at + 4 > length || bytes[at] !== 0 || bytes[at + 1] !== 0) return index;
      const stop = at + 4 + (((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number));
      if (stop > length) return index;
      let payloadSize = -1;
      for (at += 4; at + 1 < stop;) {
        const tag = bytes[at++] as number;
        let byte = bytes[at++] as number;
        let value = byte & 0x7f;
        for (let shift = 7; byte > 0x7f; shift += 7) {
          // A value may have 28 bits. An event time is longer, but is only skipped.
          if (at === stop || shift > (tag === timeTag ? 56 : 21)) return index;
          byte = bytes[at++] as number;
          value |= (byte & 0x7f) << shift;
        }
        if (tag === sizeTag) payloadSize = value;
        else if (tag === sequenceTag) {
          sequenceLow[index] = value;
          hasSequenceId[index] = 1;
        } else if (tag === keyTag) {
          keyStart[index] = at;
          at += value;
          keyEnd[index] = at;
        } else if (tag === propertyTag && value <= stop - at) {
          if (!isShortKeyValue(bytes, at, at + value)) locateKeyValue(bytes, at, at + value, 'undecodableBatch');
          at += value;
          this.usedFields |= 1 << (tag >> 3);
        } else if (tag === timeTag || tag === base64Tag) this.usedFields |= 1 << (tag >> 3);
        else return index;
      }
      if (at !== stop || payloadSize < 0 || payloadSize > length - stop) return index;
      at += payloadSize;
      metadataEnd[index] = stop;
      end[index] = at;
    }
    return rows;
  }

  private locate(reader: WireReader, index: number, at: number): number {
    const { bytes } = this;
    if (at + 4 > bytes.length) refuse(`ends inside the size of message ${index}`);
    const size = readUint32(bytes, at);
    if (size > bytes.length - at - 4) refuse(`ends inside the metadata of message ${index}`);
    const metadataEnd = at + 4 + size;
    reader.moveTo(at + 4, metadataEnd);
    let payloadSize = -1;
    let keyStart = -1;
    let keyEnd = -1;
    let orderingKeyStart = -1;
    let orderingKeyEnd = -1;
    while (reader.next()) {
      switch (reader.field) {
        case Inner.partitionKey:
          reader.expect(BYTES);
          keyStart = reader.valueStart;
          keyEnd = reader.valueEnd;
          break;
        case Inner.orderingKey:
          reader.expect(BYTES);
          orderingKeyStart = reader.valueStart;
          orderingKeyEnd = reader.valueEnd;
          break;
        case Inner.payloadSize:
          reader.expect(VARINT);
          payloadSize = reader.low;
          if (payloadSize < 0) reader.refuse(`has a payload size of ${payloadSize}`);
          break;
        case Inner.sequenceId:
          reader.expect(VARINT);
          this.sequenceHigh[index] = reader.high;
          this.sequenceLow[index] = reader.low;
          this.hasSequenceId[index] = 1;
          break;
        case Inner.properties:
          reader.expect(BYTES);
          locateKeyValue(bytes, reader.valueStart, reader.valueEnd, 'undecodableBatch');
          this.usedFields |= 1 << reader.field;
          break;
        case Inner.compactedOut:
        case Inner.eventTime:
        case Inner.partitionKeyB64:
        case Inner.nullValue:
        case Inner.nullPartitionKey:
          reader.expect(VARINT);
          this.usedFields |= 1 << reader.field;
          break;
      }
    }
    if (payloadSize < 0) reader.refuse('has no payload_size, which is required');
    if (payloadSize > bytes.length - metadataEnd) refuse(`ends inside the payload of message ${index}`);
    this.start[index] = at;
    this.end[index] = metadataEnd + payloadSize;
    this.metadataEnd[index] = metadataEnd;
    this.keyStart[index] = keyStart;
    this.keyEnd[index] = keyEnd;
    this.orderingKeyStart[index] = orderingKeyStart;
    this.orderingKeyEnd[index] = orderingKeyEnd;
    return metadataEnd + payloadSize;
  }

  /** Returns a new protobuf reader that iterates over the metadata fields of message `index`. */
  fields(index: number): WireReader {
    const start = (this.start[index] as number) + 4;
    return new WireReader(this.bytes, start, this.metadataEnd[index] as number, 'undecodableBatch', 'a message');
  }

  /** The value of a flag of message `index`, or undefined if it has none. */
  flag(index: number, field: number): boolean | undefined {
    if (!this.uses(field)) return undefined;
    const reader = this.fields(index);
    let value: boolean | undefined;
    while (reader.next()) if (reader.field === field) value = reader.low !== 0 || reader.high !== 0;
    return value;
  }

  /** The 32-bit hash of the partition key of message `index`, or -1 if it has none. */
  keyHash(index: number): number {
    const start = this.keyStart[index] as number;
    return start < 0 ? -1 : hashBytes(this.bytes, start, this.keyEnd[index] as number);
  }

  /** The bucket hash of message `index`, computed from its ordering key or, failing that, its partition key. 0 without a key. */
  bucketHash(index: number, keyHash: number): number {
    const start = this.orderingKeyStart[index] as number;
    if (start >= 0) return hashBytes(this.bytes, start, this.orderingKeyEnd[index] as number) & 0xffff;
    return keyHash < 0 ? 0 : keyHash & 0xffff;
  }

  /** True when message `index` has neither a partition key nor an ordering key. */
  isUnkeyed(index: number): boolean {
    return (this.keyStart[index] as number) < 0 && (this.orderingKeyStart[index] as number) < 0;
  }
}

function refuse(rule: string): never {
  throw new IsthmusError('undecodableBatch', `the batch ${rule}`);
}

/** One message of a batch. Its fields are decoded when they are read. */
export class BatchMessage {
  /** @internal */
  constructor(
    private readonly table: BatchTable,
    private readonly index: number,
  ) {}

  /** The encoded metadata of this message within the batch, without its length prefix. */
  get metadataBytes(): Uint8Array {
    return this.table.bytes.subarray((this.table.start[this.index] as number) + 4, this.table.metadataEnd[this.index]);
  }

  get payload(): Uint8Array {
    return this.table.bytes.subarray(this.table.metadataEnd[this.index], this.table.end[this.index]);
  }

  /** The key as stored: base64 text if `partitionKeyB64` is true. */
  get partitionKey(): string | undefined {
    const start = this.table.keyStart[this.index] as number;
    return start < 0 ? undefined : decodeText(this.table.bytes, start, this.table.keyEnd[this.index] as number);
  }

  /** The partition key as stored, in bytes. The key's hash is computed from these bytes. */
  get partitionKeyBytes(): Uint8Array | undefined {
    const start = this.table.keyStart[this.index] as number;
    return start < 0 ? undefined : this.table.bytes.subarray(start, this.table.keyEnd[this.index]);
  }

  get partitionKeyB64(): boolean | undefined {
    return this.table.flag(this.index, Inner.partitionKeyB64);
  }

  get nullPartitionKey(): boolean | undefined {
    return this.table.flag(this.index, Inner.nullPartitionKey);
  }

  get orderingKey(): Uint8Array | undefined {
    const start = this.table.orderingKeyStart[this.index] as number;
    return start < 0 ? undefined : this.table.bytes.subarray(start, this.table.orderingKeyEnd[this.index]);
  }

  get properties(): readonly (readonly [string, string])[] {
    const properties: [string, string][] = [];
    if (!this.table.uses(Inner.properties)) return properties;
    const reader = this.table.fields(this.index);
    while (reader.next()) {
      if (reader.field === Inner.properties) {
        properties.push(readKeyValue(this.table.bytes, reader.valueStart, reader.valueEnd, 'undecodableBatch'));
      }
    }
    return properties;
  }

  /** The message's sequence id, unsigned: a stored -1 is returned as 2^64-1. */
  get sequenceId(): bigint | undefined {
    if (this.table.hasSequenceId[this.index] === 0) return undefined;
    return toUint64(this.table.sequenceHigh[this.index] as number, this.table.sequenceLow[this.index] as number);
  }

  get eventTimeMs(): number | undefined {
    const reader = this.table.fields(this.index);
    let time: number | undefined;
    while (reader.next()) {
      if (reader.field === Inner.eventTime) time = (reader.high >>> 0) * 2 ** 32 + (reader.low >>> 0);
    }
    return time;
  }

  get nullValue(): boolean | undefined {
    return this.table.flag(this.index, Inner.nullValue);
  }

  /** True for the placeholder of a message that compaction removed. */
  get compactedOut(): boolean | undefined {
    return this.table.flag(this.index, Inner.compactedOut);
  }

  /** The high half of the key's hash, which selects the segment. Undefined without a partition key. */
  get segmentHash(): number | undefined {
    const hash = this.table.keyHash(this.index);
    return hash < 0 ? undefined : hash >>> 16;
  }

  /** The bucket hash of the message: the low half of the key's hash, 0 without a key. */
  get bucketHash(): number {
    return this.table.bucketHash(this.index, this.table.keyHash(this.index));
  }
}

/**
 * Decompresses a batch and locates its messages. Verifies the stored checksum first, because a re-batched entry gets a
 * new checksum, which would hide the damage. Throws `encryptedBatch`, `checksumMismatch`, `undecodableBatch` or
 * `codecUnavailable`, and `invalidArgument` for an entry that is not a batch.
 */
export function openBatch(entry: Entry, codecs: Codecs, limits?: DecodeLimits, columnsFor?: Columns): BatchTable {
  const { metadata } = entry;
  const count = metadata.numMessagesInBatch;
  if (count === undefined) {
    throw new IsthmusError(
      'invalidArgument',
      'the entry has no num_messages_in_batch: it is a single message, not a batch',
    );
  }
  if (metadata.encrypted) throw new IsthmusError('encryptedBatch', 'the batch is encrypted and cannot be opened');
  const { maxMessages = DEFAULT_MAX_MESSAGES } = limits ?? {};
  if (!(maxMessages >= 1))
    throw new IsthmusError('invalidArgument', `maxMessages is ${show(maxMessages)}: must be 1 or more`);
  if (count > maxMessages) refuse(`declares ${count} messages; the limit \`maxMessages\` is ${maxMessages}`);
  return new BatchTable(
    openPayload(entry, codecs, limits ?? undefined),
    count,
    metadata.compactedBatchIndexes.length,
    columnsFor,
  );
}

/** The messages of a batch, in order. Throws the same errors as `openBatch`. `limits` bounds the memory that it allocates. */
export function readBatch(entry: Entry, codecs: Codecs, limits?: DecodeLimits): BatchMessage[] {
  const table = openBatch(entry, codecs, limits);
  return Array.from({ length: table.count }, (_, index) => new BatchMessage(table, index));
}
