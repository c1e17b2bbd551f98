/**
 * Checksums that an entry shares with its copies. A copy names the position of its original, but not the segment, and the
 * segments of a topic may use the same positions.
 */
import {
  type Codecs,
  crc32c,
  crc32cOf,
  type DecodeLimits,
  type Entry,
  openBatch,
} from '../../../../modules/entry/index.js';

/** The codecs and limits for opening a batch. */
export interface Decoding {
  readonly codecs: Codecs;
  readonly limits?: DecodeLimits | undefined;
}

/** A checksum of the payload, the key and the sequence id, which a whole copy keeps. */
export function fingerprintOf({ payload, metadata }: Entry, { codecs }: Decoding): number {
  const sequence = Math.imul(metadata.sequenceLow, 0x9e3779b1);
  return (crc32c(payload, 0, payload.length, 0, crc32cOf(codecs)) ^ metadata.keyHash ^ sequence) >>> 0;
}

/** A checksum of each message of a batch, which a part keeps. Empty if the entry cannot be opened as a batch. */
export function messageFingerprints(entry: Entry, { codecs, limits }: Decoding): number[] {
  try {
    const { bytes, start, end, count } = openBatch(entry, codecs, limits);
    const native = crc32cOf(codecs);
    return Array.from({ length: count }, (_, i) => crc32c(bytes, start[i], end[i], 0, native));
  } catch {
    return [];
  }
}
