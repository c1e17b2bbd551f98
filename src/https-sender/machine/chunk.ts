/** Cuts a send queue's records into requests, and limits the size of each body. */
import { BodyWriter, type SendItem, writeItem } from './encode.js';
import { recordBytes } from './record.js';
import { SpareBuffers } from './spare-buffers.js';

const OPENING = '{"messages":[';
const CLOSING = ']}';

/** The approximate JSON overhead of a record in bytes, so that the buffer of a body is allocated only once. */
const ITEM_BYTES = 24;

/** A request body with records. Each body has its own buffer, because it may still be in flight when the next one is built. */
interface Chunk {
  readonly body: Uint8Array;
  readonly count: number;
}

/**
 * Builds an uncompressed body from the first records of a send queue, with at most `maxMessages` records and `maxBytes` bytes. It
 * always contains the first record, even if that alone exceeds `maxBytes`.
 */
export function cutChunk(
  items: readonly SendItem[],
  { maxMessages, maxBytes }: { readonly maxMessages: number; readonly maxBytes: number },
  buffers = new SpareBuffers(),
): Chunk {
  const most = Math.min(items.length, maxMessages);
  let capacity = OPENING.length + CLOSING.length;
  for (let i = 0; i < most && capacity <= maxBytes; i++) {
    capacity += recordBytes((items[i] as SendItem).record) + ITEM_BYTES;
  }
  const body = new BodyWriter(buffers.take(capacity)).ascii(OPENING);
  let count = 0;
  for (; count < most; count++) {
    const { length } = body;
    if (count > 0) body.ascii(',');
    writeItem(body, items[count] as SendItem);
    if (count > 0 && body.length + CLOSING.length > maxBytes) {
      body.length = length;
      break;
    }
  }
  return { body: body.ascii(CLOSING).taken(), count };
}

/** The bounds of the adaptive size limit for request bodies, in bytes. The limit starts at the maximum. */
const MAX_CHUNK_BYTES = 983_040;
const MIN_CHUNK_BYTES = 65_536;

const STREAK = 20;

/** An adaptive size limit for request bodies. It halves after a slow request, and doubles after a series of successes. */
export class ByteCap {
  bytes = MAX_CHUNK_BYTES;
  private streak = 0;

  shrink(): void {
    this.bytes = Math.max(MIN_CHUNK_BYTES, Math.floor(this.bytes / 2));
    this.streak = 0;
  }

  accepted(): void {
    if (++this.streak < STREAK) return;
    this.streak = 0;
    this.bytes = Math.min(MAX_CHUNK_BYTES, this.bytes * 2);
  }
}

/** Compresses a body into one zstd frame that declares its content size, at the fastest level. */
export type Compress = (body: Uint8Array) => Uint8Array;

export function compressIfWorthwhile(body: Uint8Array, compress: Compress): Uint8Array | undefined {
  const compressed = compress(body);
  return compressed.length <= body.length * 0.9 ? compressed : undefined;
}
