/** Compaction replaces the outdated messages of a batch with empty records, which only readers of the compacted view expect. */
import { readBatch } from './batch.js';
import type { Codecs } from './codec.js';
import { encodeBatch } from './encode.js';
import { parseEntry } from './entry.js';
import { joinBuffers } from './frame.js';

/**
 * Returns an entry without its empty records. A reader of an ordinary log would wait for ever for such a record at the end of the
 * last batch. An entry that cannot be opened is returned unchanged. @internal
 */
export function withoutCompactedOut(bytes: Uint8Array, codecs: Codecs): Uint8Array {
  try {
    const entry = parseEntry(bytes);
    const { metadata: outer } = entry;
    if (outer.numMessagesInBatch === undefined || outer.encrypted) return bytes;
    const kept = readBatch(entry, codecs).filter(({ compactedOut }) => compactedOut !== true);
    if (kept.length === outer.numMessagesInBatch || kept.length === 0) return bytes;
    const { compression, stamp } = outer;
    return joinBuffers(encodeBatch(kept, { outer, compression, codecs, stamp: stamp !== undefined }));
  } catch {
    return bytes;
  }
}
