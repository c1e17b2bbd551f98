/**
 * Adds `replicated_from` and the source position to a copy of an entry. All other metadata bytes stay unchanged. The
 * payload is not read: the new checksum is computed from the old one, so a corrupt payload is still detected.
 */

import { checkObject } from '../errors.js';
import { checkEntry } from './checks.js';
import { crc32c, shiftCrc, wordAt } from './crc32c.js';
import { type Entry, parseEntry } from './entry.js';
import { Outer } from './fields.js';
import { beginHead, CHECKSUM_BLOCK, type EntryBuffers, endHead, joinBuffers, writeChecksum } from './frame.js';
import { isPositionProperty } from './keyvalue.js';
import type { EntryMetadata } from './metadata.js';
import { type RestampOptions, writeStamp } from './stamp.js';
import type { WireReader, WireWriter } from './wire.js';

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
  checkEntry(entry);
  checkObject('options', options);
  const writer = beginHead(entry.checksum !== undefined);
  const unchanged = copyFields(writer, entry, fieldsToRemove(entry.metadata, options));
  writeStamp(writer, options, options.sourcePosition);
  return endCopy(entry, unchanged);
}

/** Removes the metadata fields in the mask `remove`, and appends the encoded fields in `added`. @internal */
export function withFields(entry: Entry, remove: number, added: Uint8Array): EntryBuffers {
  const writer = beginHead(entry.checksum !== undefined);
  const unchanged = copyFields(writer, entry, remove);
  writer.raw(added);
  return endCopy(entry, unchanged);
}

/** Replaces the producer name of a copy, without reading its payload. `head` must have all the metadata. @internal */
export function withProducerName(copy: EntryBuffers, nameOf: (metadata: EntryMetadata) => string): EntryBuffers {
  const entry = parseEntry(copy.head);
  const payload = entry.payload.length === 0 ? copy.payload : joinBuffers({ ...copy, head: entry.payload });
  const writer = beginHead(entry.checksum !== undefined);
  const unchanged = copyFields(writer, entry, 1 << Outer.producerName);
  writer.text(Outer.producerName, nameOf(entry.metadata));
  return endCopy(entry, unchanged, payload);
}

/** Copies the fields that are not in the mask `remove`. Returns the number of bytes before the first field that it leaves out. */
function copyFields(writer: WireWriter, entry: Entry, remove: number): number {
  const { bytes, metadataStart, metadataEnd } = entry;
  let from = metadataStart;
  let unchangedEnd = metadataEnd;
  if (remove !== 0) {
    for (const reader = entry.metadata.fields(); reader.next();) {
      if (!isRemoved(reader, bytes, remove)) continue;
      unchangedEnd = Math.min(unchangedEnd, reader.tagStart);
      writer.copy(bytes, from, reader.tagStart);
      from = reader.valueEnd;
    }
  }
  writer.copy(bytes, from, metadataEnd);
  return unchangedEnd - metadataStart;
}

/** The metadata of the entry and that of its copy begin with `unchanged` equal bytes, which are read only once. */
function endCopy(entry: Entry, unchanged: number, payload = entry.payload): EntryBuffers {
  const { bytes, metadataStart, metadataEnd, checksum } = entry;
  const head = endHead(checksum !== undefined);
  if (checksum === undefined) return { head, payload };
  const sizeStart = metadataStart - 4;
  const rest = metadataStart + unchanged;
  const before = crc32c(bytes, sizeStart, rest);
  // Up to there, only the sizes differ. Four bytes change a CRC like their little-endian value, shifted over them and what follows.
  const sizes = wordAt(bytes, sizeStart) ^ wordAt(head, CHECKSUM_BLOCK);
  const ofCopy = crc32c(head, CHECKSUM_BLOCK + 4 + unchanged, head.length, before ^ shiftCrc(sizes, 4 + unchanged));
  const difference = crc32c(bytes, rest, metadataEnd, before) ^ ofCopy;
  writeChecksum(head, checksum ^ shiftCrc(difference, payload.length));
  return { head, payload };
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
