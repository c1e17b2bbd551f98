/**
 * Kafka's record batches, in format 2. The client's own decoder checks no checksum, and decompresses a whole response at once, which
 * no limit on memory can bound. So batches are opened here, one at a time.
 */
import type { KafkaHeader, KafkaRecord } from '../types.js';
import { type PartitionId, positionAt } from './positions.js';

/** Where the fields of a batch begin. Its length counts the bytes from `epoch` on, and its checksum covers those from `attributes` on. */
const AT = {
  length: 8,
  epoch: 12,
  format: 16,
  checksum: 17,
  attributes: 21,
  lastOffsetDelta: 23,
  firstTime: 27,
  maxTime: 35,
  producerId: 43,
  count: 57,
  records: 61,
} as const;
const ATTRIBUTES = { codec: 0b111, logAppendTime: 1 << 3, transactional: 1 << 4, control: 1 << 5 } as const;
const NO_HEADERS: readonly KafkaHeader[] = Object.freeze([]);

export interface BatchCodecs {
  crc32c(bytes: Buffer): number;
  /** `codec` is Kafka's number, of 1 or more. */
  decompress(codec: number, bytes: Buffer): Buffer;
}

export interface Batch {
  readonly bytes: Buffer;
  readonly epoch: number;
  readonly firstOffset: bigint;
  /** Compaction keeps it, also if it removes that record. */
  readonly lastOffset: bigint;
  /** Compaction lowers it. */
  readonly recordCount: number;
  readonly producerId: bigint;
  readonly kind: 'plain' | 'transactional' | 'marker';
}

/** Yields the whole batches. A broker cuts the last batch at the size limit of the fetch. Throws if the first batch is damaged. */
export function* batchesIn(log: Buffer, codecs: BatchCodecs): Generator<Batch> {
  for (let start = 0; start + AT.epoch <= log.length;) {
    const end = start + AT.epoch + log.readUInt32BE(start + AT.length);
    if (end > log.length) return;
    const bytes = log.subarray(start, end);
    const fault = faultOf(bytes, codecs);
    // The batches before a damaged batch are stored first. The next read then begins with it.
    if (fault !== undefined && start > 0) return;
    if (fault !== undefined) throw new Error(`the batch at offset ${bytes.readBigInt64BE(0)} ${fault}`);
    yield batchOf(bytes);
    start = end;
  }
}

function faultOf(bytes: Buffer, codecs: BatchCodecs): string | undefined {
  if (bytes[AT.format] !== 2) return `has format ${bytes[AT.format]}: only format 2 can be read`;
  const isIntact =
    bytes.length >= AT.records && codecs.crc32c(bytes.subarray(AT.attributes)) === bytes.readUInt32BE(AT.checksum);
  return isIntact ? undefined : 'is damaged: its checksum is wrong';
}

function batchOf(bytes: Buffer): Batch {
  const firstOffset = bytes.readBigInt64BE(0);
  return {
    bytes,
    epoch: bytes.readInt32BE(AT.epoch),
    firstOffset,
    lastOffset: firstOffset + BigInt(bytes.readInt32BE(AT.lastOffsetDelta)),
    recordCount: bytes.readInt32BE(AT.count),
    producerId: bytes.readBigInt64BE(AT.producerId),
    kind: kindOf(bytes.readInt16BE(AT.attributes)),
  };
}

function kindOf(attributes: number): Batch['kind'] {
  if (attributes & ATTRIBUTES.control) return 'marker';
  return attributes & ATTRIBUTES.transactional ? 'transactional' : 'plain';
}

export interface OpenBatch {
  readonly records: readonly KafkaRecord[];
  /** The size without compression. */
  readonly bytes: number;
}

export function openBatch(batch: Batch, { topicId, partition }: PartitionId, codecs: BatchCodecs): OpenBatch {
  const { bytes, firstOffset, recordCount: count } = batch;
  const attributes = bytes.readInt16BE(AT.attributes);
  const codec = attributes & ATTRIBUTES.codec;
  const stored = bytes.subarray(AT.records);
  const payload = codec === 0 || count === 0 ? stored : codecs.decompress(codec, stored);
  const firstTimeMs = Number(bytes.readBigInt64BE(AT.firstTime));
  const appendTimeMs = attributes & ATTRIBUTES.logAppendTime ? Number(bytes.readBigInt64BE(AT.maxTime)) : undefined;
  const epochStart = positionAt(batch.epoch, 0n);

  const fields = new Fields(payload);
  const records: KafkaRecord[] = [];
  while (records.length < count) {
    fields.skipLengthAndAttributes();
    const createTimeMs = firstTimeMs + fields.integer();
    const offset = firstOffset + BigInt(fields.integer());
    records.push({
      key: fields.bytes(),
      value: fields.bytes(),
      headers: fields.headers(),
      timestampMs: appendTimeMs ?? createTimeMs,
      topicId,
      partition,
      offset,
      position: epochStart + offset,
    });
  }
  return { records, bytes: AT.records + payload.length };
}

/** Reads the fields of records in their order. */
class Fields {
  #at = 0;

  constructor(private readonly payload: Buffer) {}

  skipLengthAndAttributes(): void {
    this.integer();
    this.#at++;
  }

  /** A zigzag varint. A difference of times can exceed 32 bits, so this multiplies instead of shifting. */
  integer(): number {
    let value = 0;
    for (let weight = 1; ; weight *= 0x80) {
      const byte = this.payload[this.#at++];
      if (byte === undefined) throw new Error('a batch ends within a record');
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
    }
  }

  bytes(): Buffer | null {
    const length = this.integer();
    if (length < 0) return null;
    this.#at += length;
    return this.payload.subarray(this.#at - length, this.#at);
  }

  headers(): readonly KafkaHeader[] {
    const length = this.integer();
    if (length === 0) return NO_HEADERS;
    return Array.from({ length }, () => ({ key: this.bytes()?.toString() ?? '', value: this.bytes() }));
  }
}
