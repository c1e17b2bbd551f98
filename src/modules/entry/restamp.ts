/**
 * Adds `replicated_from` and the source position to a copy of an entry. All other metadata bytes stay unchanged. The
 * payload is not read: the new checksum is computed from the old one, so a corrupt payload is still detected.
 */
import { crc32c, shiftCrc } from './crc32c.js';
import type { Entry } from './entry.js';
import { Outer } from './fields.js';
import { isPositionProperty } from './keyvalue.js';
import type { EntryMetadata } from './metadata.js';
import { type RestampOptions, stampOf } from './stamp.js';
import { allocate, type WireReader, writeUint32 } from './wire.js';

/** An entry to send, as two buffers: headers with metadata, and the payload, which may share memory with the source entry. */
export interface EntryBuffers {
  readonly head: Uint8Array;
  readonly payload: Uint8Array;
}

/** Size in bytes of an entry's checksum header: the magic number 0x0e01 and a CRC32C. */
const CHECKSUM_BLOCK = 6;

/**
 * Prepares a copy of an entry for a remote, without the broker header. A missing checksum stays missing, and a wrong
 * one stays wrong. Throws `invalidArgument` if `replicatedFrom` is empty.
 *
 * @example
 * ```ts
 * const copy = joinBuffers(restamp(parseEntry(bytes), { replicatedFrom: 'east', sourcePosition: '7:3' }));
 * ```
 */
export function restamp(entry: Entry, options: RestampOptions): EntryBuffers {
  const stamp = stampOf(options);
  return withFields(entry, fieldsToRemove(entry.metadata, options), stamp);
}

/** Removes the metadata fields in the mask `remove`, and appends the encoded fields in `stamp`. @internal */
export function withFields(entry: Entry, remove: number, stamp: Uint8Array): EntryBuffers {
  const { bytes, metadataStart, metadataEnd, checksum, payload, payloadLength } = entry;
  const kept = remove === 0 ? bytes.subarray(metadataStart, metadataEnd) : keptFields(entry, remove);
  const size = kept.length + stamp.length;
  const prefix = checksum === undefined ? 0 : CHECKSUM_BLOCK;
  const head = allocate(prefix + 4 + size);
  const at = writeUint32(head, prefix, size);
  head.set(kept, at);
  head.set(stamp, at + kept.length);
  if (checksum !== undefined) {
    const difference = crc32c(bytes, metadataStart - 4, metadataEnd) ^ crc32c(head, prefix, head.length);
    writeChecksum(head, (checksum ^ shiftCrc(difference, payloadLength)) >>> 0);
  }
  return { head, payload };
}

/** Builds a new entry from its encoded metadata and its payload. @internal */
export function frameEntry(metadata: Uint8Array, payload: Uint8Array, hasChecksum: boolean): EntryBuffers {
  const prefix = hasChecksum ? CHECKSUM_BLOCK : 0;
  const head = allocate(prefix + 4 + metadata.length);
  head.set(metadata, writeUint32(head, prefix, metadata.length));
  if (hasChecksum) writeChecksum(head, crc32c(payload, 0, payload.length, crc32c(head, prefix)));
  return { head, payload };
}

/**
 * Concatenates an entry's head and payload, for transports that need a single buffer.
 *
 * @example
 * ```ts
 * const bytes = joinBuffers(writeEntry([{ payload }], { producerName: 'shop', publishTimeMs: Date.now() }));
 * ```
 */
export function joinBuffers(buffers: EntryBuffers): Uint8Array {
  const joined = new Uint8Array(buffers.head.length + buffers.payload.length);
  joined.set(buffers.head);
  joined.set(buffers.payload, buffers.head.length);
  return joined;
}

/** Returns the metadata fields that a copy of this entry replaces or removes. Bit n stands for field number n. @internal */
export function fieldsToRemove(metadata: EntryMetadata, options: RestampOptions): number {
  let fields = 1 << Outer.replicatedFrom;
  if (metadata.hasPosition) fields |= 1 << Outer.properties;
  if (options.schemaVersion !== undefined) fields |= 1 << Outer.schemaVersion;
  if (options.chunkUuid !== undefined) fields |= 1 << Outer.uuid;
  if (options.removeTransaction !== false) fields |= (1 << Outer.txnLeastBits) | (1 << Outer.txnMostBits);
  return metadata.present & fields;
}

/** True if a copy omits the reader's current field. The only property that a copy omits is the source position. @internal */
export function isRemoved({ field, valueStart, valueEnd }: WireReader, bytes: Uint8Array, remove: number): boolean {
  if (field >= 32 || (remove & (1 << field)) === 0) return false;
  return field !== Outer.properties || isPositionProperty(bytes, valueStart, valueEnd);
}

function keptFields(entry: Entry, remove: number): Uint8Array {
  const { bytes, metadataStart, metadataEnd } = entry;
  const kept = allocate(metadataEnd - metadataStart);
  let length = 0;
  const reader = entry.metadata.fields();
  while (reader.next()) {
    if (isRemoved(reader, bytes, remove)) continue;
    kept.set(bytes.subarray(reader.tagStart, reader.valueEnd), length);
    length += reader.valueEnd - reader.tagStart;
  }
  return kept.subarray(0, length);
}

/** Writes an entry's checksum header (the magic number 0x0e01 and the CRC32C) at the start of `head`. */
function writeChecksum(head: Uint8Array, checksum: number): void {
  head[0] = 0x0e;
  head[1] = 0x01;
  writeUint32(head, 2, checksum);
}
