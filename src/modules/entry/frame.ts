/** Writes the head of a new entry, `[0x0e01 crc]? [size][metadata]`, in the memory in which it stays. */
import { checkBytes } from '../errors.js';
import { type Codecs, crc32cOf } from './codec.js';
import { crc32c } from './crc32c.js';
import { SLAB_BYTES } from './memory.js';
import { WireWriter, writeUint32 } from './wire.js';

/**
 * An entry to send, as two buffers: headers with metadata, and the payload, which may share memory with the source entry. On Node,
 * small buffers are views of a pool that cannot be transferred, like small Buffers. Copy them to transfer them to a thread.
 */
export interface EntryBuffers {
  readonly head: Uint8Array;
  readonly payload: Uint8Array;
}

/** Size in bytes of an entry's checksum header: the magic number 0x0e01 and a CRC32C. */
export const CHECKSUM_BLOCK = 6;

const heads = /* @__PURE__ */ new WireWriter(SLAB_BYTES);

/** Returns the writer of the metadata. All heads share it, so no function of a host may be called before the head is ended. */
export function beginHead(hasChecksum: boolean): WireWriter {
  heads.clear(hasChecksum ? CHECKSUM_BLOCK + 4 : 4);
  return heads;
}

/** Returns the head with the size of its metadata, but without the checksum. */
export function endHead(hasChecksum: boolean): Uint8Array {
  const head = heads.take();
  const prefix = hasChecksum ? CHECKSUM_BLOCK : 0;
  writeUint32(head, prefix, head.length - prefix - 4);
  return head;
}

/** Ends the head of a new entry, and computes its checksum. */
export function endEntry(payload: Uint8Array, hasChecksum: boolean, codecs: Codecs | undefined): EntryBuffers {
  const head = endHead(hasChecksum);
  if (hasChecksum) {
    const native = crc32cOf(codecs);
    const ofHead = crc32c(head, CHECKSUM_BLOCK, head.length, 0, native);
    writeChecksum(head, crc32c(payload, 0, payload.length, ofHead, native));
  }
  return { head, payload };
}

/** Builds a new entry from its encoded metadata and its payload. */
export function frameEntry(
  metadata: Uint8Array,
  payload: Uint8Array,
  hasChecksum: boolean,
  codecs?: Codecs,
): EntryBuffers {
  beginHead(hasChecksum).raw(metadata);
  return endEntry(payload, hasChecksum, codecs);
}

/** Writes an entry's checksum header (the magic number 0x0e01 and the CRC32C) at the start of `head`. */
export function writeChecksum(head: Uint8Array, checksum: number): void {
  head[0] = 0x0e;
  head[1] = 0x01;
  writeUint32(head, 2, checksum);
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
  checkBytes('buffers.head', buffers?.head);
  checkBytes('buffers.payload', buffers.payload);
  const joined = new Uint8Array(buffers.head.length + buffers.payload.length);
  joined.set(buffers.head);
  joined.set(buffers.payload, buffers.head.length);
  return joined;
}
