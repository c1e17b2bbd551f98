/** Parses a stored entry: `[0x0e02 size broker-header]? [0x0e01 crc]? [size][metadata][payload]`, big-endian. */
import { checkBytes, IsthmusError } from '../errors.js';
import { type Codecs, crc32cOf, type DecodeLimits, decompressPayload } from './codec.js';
import { crc32c } from './crc32c.js';
import { Broker } from './fields.js';
import { EntryMetadata } from './metadata.js';
import { readUint32, toUint64, VARINT, viewOf, WireReader } from './wire.js';

const BROKER_MAGIC = 0x0e02;
const CHECKSUM_MAGIC = 0x0e01;

/** The header that the source broker adds to a stored entry. It is not replicated. */
export interface BrokerEntry {
  readonly timestampMs?: number;
  readonly index?: bigint;
}

/** A parsed entry. It refers to the bytes given to `parseEntry`, which must not change while it is in use. */
export class Entry {
  /** `metadataStart` is the byte offset of the entry's metadata, just after the metadata's length prefix. @internal */
  constructor(
    readonly bytes: Uint8Array,
    readonly header: 'none' | 'checksum' | 'broker' | 'broker+checksum',
    /** The stored CRC32C, unsigned. Undefined if the entry has none. */
    readonly checksum: number | undefined,
    /** @internal */
    readonly metadataStart: number,
    /** @internal */
    readonly metadataEnd: number,
    private readonly brokerStart: number,
    private readonly brokerEnd: number,
    readonly metadata: EntryMetadata,
  ) {}

  /** A zero-copy view of the entry's encoded metadata, without its length prefix. */
  get metadataBytes(): Uint8Array {
    return viewOf(this.bytes, this.metadataStart, this.metadataEnd);
  }

  /** All bytes after the metadata, not copied. */
  get payload(): Uint8Array {
    return viewOf(this.bytes, this.metadataEnd, this.bytes.length);
  }

  get payloadLength(): number {
    return this.bytes.length - this.metadataEnd;
  }

  /** The fields of the broker header. Undefined if the entry has none. */
  get broker(): BrokerEntry | undefined {
    return this.brokerStart < 0 ? undefined : readBrokerEntry(this.bytes, this.brokerStart, this.brokerEnd);
  }

  /**
   * The timestamp that determines the entry's age, in milliseconds since the epoch. As in Pulsar, this is the broker's timestamp
   * if present, otherwise the producer's publish time.
   */
  get publishedAtMs(): number {
    return this.broker?.timestampMs ?? this.metadata.publishTimeMs;
  }
}

/**
 * Parses a stored entry. Throws `malformedEntry` if a header, the metadata or a required field is missing or damaged.
 *
 * @example
 * ```ts
 * const isCopy = parseEntry(bytes).metadata.replicatedFrom !== undefined;
 * ```
 */
export function parseEntry(bytes: Uint8Array): Entry {
  checkBytes('the entry', bytes);
  let at = 0;
  let brokerStart = -1;
  let brokerEnd = -1;
  if (magicAt(bytes, at) === BROKER_MAGIC) {
    brokerStart = at + 6;
    brokerEnd = brokerStart + sizeAt(bytes, at + 2, 'the broker header');
    readBrokerEntry(bytes, brokerStart, brokerEnd);
    at = brokerEnd;
  }
  let checksum: number | undefined;
  if (magicAt(bytes, at) === CHECKSUM_MAGIC) {
    if (at + 6 > bytes.length) cut('the checksum', at + 6, bytes.length);
    checksum = readUint32(bytes, at + 2);
    at += 6;
  }
  const metadataStart = at + 4;
  if (at === 0 && bytes.length >= 4 && readUint32(bytes, 0) > bytes.length - 4) {
    const rule = `it starts with no known header, and not with the size of metadata within its ${bytes.length} bytes`;
    throw new IsthmusError('malformedEntry', `this is not a Pulsar entry: ${rule}`);
  }
  const metadataEnd = metadataStart + sizeAt(bytes, at, 'the metadata');
  const metadata = new EntryMetadata(bytes, metadataStart, metadataEnd);
  const broker = brokerStart >= 0;
  const header = checksum === undefined ? (broker ? 'broker' : 'none') : broker ? 'broker+checksum' : 'checksum';
  return new Entry(bytes, header, checksum, metadataStart, metadataEnd, brokerStart, brokerEnd, metadata);
}

/** Returns whether the stored checksum is correct. This reads the whole entry. */
export function verifyChecksum(entry: Entry): 'ok' | 'absent' | 'mismatch';
/** Returns whether the stored checksum is correct. This reads the whole entry, with the `crc32c` of `codecs` if there is one. */
export function verifyChecksum(entry: Entry, codecs?: Codecs): 'ok' | 'absent' | 'mismatch';
// As a callback of `map`, the function gets an index in place of `codecs`. `crc32cOf` finds no checksum in a number.
export function verifyChecksum(entry: Entry, codecs?: Codecs): 'ok' | 'absent' | 'mismatch' {
  if (entry.checksum === undefined) return 'absent';
  const { bytes, metadataStart } = entry;
  return crc32c(bytes, metadataStart - 4, bytes.length, 0, crc32cOf(codecs)) === entry.checksum ? 'ok' : 'mismatch';
}

/** Verifies the checksum and decompresses the payload. Throws `checksumMismatch`, `undecodableBatch` or `codecUnavailable`. */
export function openPayload(entry: Entry, codecs: Codecs, limits?: DecodeLimits): Uint8Array {
  const { checksum, payload, metadata } = entry;
  if (verifyChecksum(entry, codecs) === 'mismatch') {
    throw new IsthmusError('checksumMismatch', `the stored checksum ${checksum} does not match the entry's bytes`);
  }
  return decompressPayload(payload, metadata.compression, metadata.uncompressedSize, codecs, limits);
}

function magicAt(bytes: Uint8Array, at: number): number {
  return at + 2 > bytes.length ? -1 : ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
}

function sizeAt(bytes: Uint8Array, at: number, what: string): number {
  if (at + 4 > bytes.length) cut(`the size of ${what}`, at + 4, bytes.length);
  const size = readUint32(bytes, at);
  if (size > bytes.length - at - 4) cut(`${what}, of ${size} bytes,`, at + 4 + size, bytes.length);
  return size;
}

function cut(what: string, end: number, length: number): never {
  throw new IsthmusError('malformedEntry', `${what} ends at byte ${end}, but the entry has ${length} bytes`);
}

function readBrokerEntry(bytes: Uint8Array, start: number, end: number): BrokerEntry {
  const reader = new WireReader(bytes, start, end, 'malformedEntry', 'the broker header');
  const fields: { timestampMs?: number; index?: bigint } = {};
  while (reader.next()) {
    if (reader.field !== Broker.timestamp && reader.field !== Broker.index) continue;
    reader.expect(VARINT);
    const value = toUint64(reader.high, reader.low);
    if (reader.field === Broker.timestamp) fields.timestampMs = Number(value);
    else fields.index = value;
  }
  return fields;
}

/** The number of messages in a stored entry. An unreadable entry counts as one message. */
export function countMessages(bytes: Uint8Array): number {
  try {
    return Math.max(1, parseEntry(bytes).metadata.numMessagesInBatch ?? 1);
  } catch {
    return 1;
  }
}
