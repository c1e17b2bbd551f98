/**
 * A cluster that goes back in time gives the same positions to other entries. So the replicator remembers a checksum with a
 * position, and asks the cluster later whether that entry is still there.
 */
import {
  crc32c,
  type Entry,
  type EntryBuffers,
  joinBuffers,
  parseEntry,
  type SourcePosition,
} from '../../../../modules/entry/index.js';

/** An entry that a segment has had. */
export interface Evidence {
  readonly position: SourcePosition;
  /** The result of `entryChecksum`. If it is absent, the evidence says only that the segment has reached `position`. */
  readonly checksum?: number | undefined;
}

/** The evidence that a position was deleted. Any entry that appears there contradicts it, because its checksum differs. */
export function deletedAt(position: SourcePosition): Evidence {
  return { position, checksum: 0 };
}

/** The checksum covers this many bytes at each end of the payload, because it is computed for every entry. */
const SAMPLE_BYTES = 32;

/**
 * A number of 32 bits that distinguishes a stored entry from another one at the same position. Accepts damaged entries.
 *
 * @example
 * ```ts
 * const holds = evidence.checksum === undefined || evidence.checksum === entryChecksum(bytes);
 * ```
 */
export function entryChecksum(bytes: Uint8Array): number {
  try {
    return checksumOf(parseEntry(bytes));
  } catch {
    return crc32c(bytes);
  }
}

/** The same for an entry to send. It does not copy the payload, which would double the garbage of many slow segments. */
export function buffersChecksum(buffers: EntryBuffers): number {
  const { head, payload } = buffers;
  try {
    const { metadata, metadataEnd } = parseEntry(head);
    if (metadataEnd === head.length) return payloadChecksum(payload, 0, metadata);
  } catch {
    // The buffers are not divided at the end of the metadata.
  }
  return entryChecksum(joinBuffers(buffers));
}

/** The publish time of a stored entry, in milliseconds since the epoch. 0 if the entry is damaged, or its time cannot be stored. */
export function publishTimeOf(bytes: Uint8Array): number {
  try {
    const { publishTimeMs } = parseEntry(bytes).metadata;
    return Number.isSafeInteger(publishTimeMs) ? Math.max(0, publishTimeMs) : 0;
  } catch {
    return 0;
  }
}

/** Leaves out the headers, which a broker may add or remove. Stored cursors and dedup windows contain the result. */
export function checksumOf(entry: Entry): number {
  return payloadChecksum(entry.bytes, entry.metadataEnd, entry.metadata);
}

function payloadChecksum(bytes: Uint8Array, start: number, metadata: Entry['metadata']): number {
  const end = bytes.length;
  const middle = Math.min(end, start + SAMPLE_BYTES);
  const sample = crc32c(bytes, Math.max(middle, end - SAMPLE_BYTES), end, crc32c(bytes, start, middle));
  return mix(mix(mix(sample, end - start), metadata.publishTimeMs | 0), metadata.sequenceLow) >>> 0;
}

function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}
