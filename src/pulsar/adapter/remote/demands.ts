/**
 * A broker that refuses one entry still stores those that were sent after it, which breaks the order of a key. It refuses entries
 * for their size, their delivery delay, or because they are not encrypted. So an entry that exceeds all stored ones in one of these
 * respects must be answered before the next one is sent.
 */
import { type EntryBuffers, parseEntry } from '../../../modules/entry/index.js';

/** The properties of an entry that the SEND command and the policies of a topic use. */
export interface Traits {
  readonly messages: number;
  readonly bytes: number;
  readonly delayMs: number;
  readonly isPlain: boolean;
  readonly isChunk: boolean;
}

export function traitsOf({ head, payload }: EntryBuffers): Traits {
  const bytes = head.length + payload.length;
  try {
    const { numMessagesInBatch = 1, deliverAtMs = 0, publishTimeMs, encrypted, chunk } = parseEntry(head).metadata;
    const delayMs = Math.max(0, deliverAtMs - publishTimeMs);
    return {
      messages: Math.max(1, numMessagesInBatch),
      bytes,
      delayMs,
      isPlain: !encrypted,
      isChunk: chunk !== undefined,
    };
  } catch {
    return { messages: 1, bytes, delayMs: 0, isPlain: true, isChunk: false };
  }
}

/** Entries up to this size count as equally large, so that small ones of growing size do not wait for each other. */
const SMALL_BYTES = 1_024;

/** The highest demands that the entries of one producer have made. */
export class Demands {
  private bytes = SMALL_BYTES;
  private delayMs = 0;
  private hasPlain = false;

  /** Notes an entry. Returns true if it demands more than all earlier ones. */
  raise({ bytes: size, delayMs, isPlain, isChunk }: Traits): boolean {
    // Chunks are exempt from the size limit, so a stored one says nothing about it.
    const bytes = isChunk ? 0 : size;
    if (bytes <= this.bytes && delayMs <= this.delayMs && (this.hasPlain || !isPlain)) return false;
    this.bytes = Math.max(this.bytes, bytes);
    this.delayMs = Math.max(this.delayMs, delayMs);
    this.hasPlain ||= isPlain;
    return true;
  }
}
