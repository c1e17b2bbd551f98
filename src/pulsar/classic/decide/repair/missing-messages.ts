/** Names the messages of a missing entry, so that an application can find them or publish them again. */
import { type Codecs, type Entry, entryKey, readBatch, type SourcePosition } from '../../../../modules/entry/index.js';

export interface MissingMessage {
  readonly partition: number;
  /** On the source, as `ledger:entry`. */
  readonly id: string;
  readonly batchIndex?: number | undefined;
  readonly chunkId?: number | undefined;
  /** Null without a key, and absent in a batch that cannot be opened. A binary key is in base64. */
  readonly key?: string | null | undefined;
  readonly publishTimeMs: number;
  readonly eventTimeMs?: number | undefined;
}

export function describeMessages(
  entry: Entry,
  partition: number,
  position: SourcePosition,
  codecs: Codecs,
): readonly MissingMessage[] {
  const { numMessagesInBatch, publishTimeMs, chunk } = entry.metadata;
  const opened = openMessages(entry, codecs);
  return Array.from({ length: numMessagesInBatch ?? 1 }, (_, index) => ({
    partition,
    id: entryKey(position),
    batchIndex: numMessagesInBatch === undefined ? undefined : index,
    chunkId: chunk?.chunkId,
    key: opened && (opened[index]?.partitionKey ?? null),
    publishTimeMs,
    eventTimeMs: opened?.[index]?.eventTimeMs || undefined,
  }));
}

export function mayHaveKey(entry: Entry, codecs: Codecs): boolean {
  return openMessages(entry, codecs)?.some(({ partitionKey }) => partitionKey !== undefined) ?? true;
}

/** Undefined for a batch that is encrypted or damaged. */
function openMessages(entry: Entry, codecs: Codecs) {
  try {
    return entry.metadata.numMessagesInBatch === undefined ? [entry.metadata] : readBatch(entry, codecs);
  } catch {
    return undefined;
  }
}
