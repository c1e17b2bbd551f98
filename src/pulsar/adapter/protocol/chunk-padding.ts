/**
 * By default, Pulsar's clients fill a chunk up to the broker's `max_message_size`, so every copy of it is larger. Brokers accept
 * 10 KiB more, and so do bookies with Pulsar's own configuration. Bookies without that margin cannot store the original chunks either.
 */
import { type EntryBuffers, parseEntry } from '../../../modules/entry/index.js';

export const CHUNK_PADDING_BYTES = 3_072;

/** True if an entry is larger than a limit, or for a chunk, larger than the limit with the padding. */
export function exceeds({ head, payload }: EntryBuffers, limitBytes: number): boolean {
  const overBytes = head.length + payload.length - limitBytes;
  return overBytes > 0 && (overBytes > CHUNK_PADDING_BYTES || !isChunk(head));
}

function isChunk(head: Uint8Array): boolean {
  try {
    return parseEntry(head).metadata.chunk !== undefined;
  } catch {
    return false;
  }
}
