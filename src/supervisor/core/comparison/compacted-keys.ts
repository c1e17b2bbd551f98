/**
 * Finds the keys whose value the source has only in its compacted view, and that a reader on the destination does not get. Each
 * cluster compacts at its own time, so a newer message of the key stands in for the copy.
 */
import { type Codecs, type Entry, parseEntry, readBatch } from '../../../modules/entry/index.js';
import { type LeftOutOptions, whyLeftOut } from './left-out.js';

/** The most keys of one partition that are held in memory. */
const MAX_KEYS = 1_000_000;

interface KeyChange {
  readonly key: string;
  readonly isDeleted: boolean;
}

/** A message without a payload deletes its key. */
function changeOf(
  { partitionKey: key, nullValue }: Pick<Entry['metadata'], 'partitionKey' | 'nullValue'>,
  payloadBytes: number,
): readonly KeyChange[] {
  return key === undefined ? [] : [{ key, isDeleted: nullValue === true || payloadBytes === 0 }];
}

export class CompactedKeys {
  compared = 0;
  /** Entries of the view that cannot be opened, or come after the limit. */
  unread = 0;
  /** By key: the publish time of its value. */
  private readonly wanted = new Map<string, number>();

  constructor(private readonly options: LeftOutOptions & { readonly codecs: Codecs }) {}

  get missing(): number {
    return this.wanted.size;
  }

  /** Adds an entry of the source's view. Pulsar 4.0 can keep the deletion of a key there, and Pulsar 5 removes it. */
  expect(bytes: Uint8Array): void {
    const entry = parseEntry(bytes);
    if (whyLeftOut(entry, this.options) !== undefined) return;
    const keys = this.wanted.size < MAX_KEYS ? this.keysIn(entry) : undefined;
    if (keys === undefined) this.unread++;
    for (const { key, isDeleted } of keys ?? []) {
      if (isDeleted) this.wanted.delete(key);
      else this.wanted.set(key, entry.publishedAtMs);
    }
    this.compared = this.wanted.size;
  }

  /** Adds an entry of the destination's view or log. */
  find(bytes: Uint8Array): void {
    const entry = parseEntry(bytes);
    for (const { key } of this.keysIn(entry) ?? []) {
      if (entry.publishedAtMs >= (this.wanted.get(key) ?? 0)) this.wanted.delete(key);
    }
  }

  /** Adds an entry of the source's log. It replaces or deletes the value, and is compared as any other message. */
  replace(bytes: Uint8Array): void {
    for (const { key } of this.keysIn(parseEntry(bytes)) ?? []) this.wanted.delete(key);
  }

  private keysIn(entry: Entry): readonly KeyChange[] | undefined {
    try {
      const { metadata, payloadLength } = entry;
      // Compression and encryption make an empty payload longer.
      if (metadata.numMessagesInBatch === undefined)
        return changeOf(metadata, metadata.uncompressedSize ?? payloadLength);
      const messages = readBatch(entry, this.options.codecs).filter((one) => !one.compactedOut);
      return messages.flatMap((message) => changeOf(message, message.payload.length));
    } catch {
      return undefined;
    }
  }
}
