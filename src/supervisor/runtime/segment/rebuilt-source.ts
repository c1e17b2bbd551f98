import {
  hasReached,
  isSameEntry,
  parseEntry,
  positionBefore,
  type SourcePosition,
} from '../../../modules/entry/index.js';
import type { Fact } from '../../core/replication/index.js';
import type { CursorRecord, EntryRead, StoredEntry } from '../../ports/index.js';
import { ONE_ENTRY } from '../restores/lost-copies.js';
import type { Source } from '../source.js';

const PAGE = { maxEntries: 500, maxBytes: 1024 * 1024, reportsGaps: true };

/**
 * The present state of the entry at the cursor of a classic partition. Cursors of the first releases have only its publish time.
 * Rejects if the source cannot be read.
 */
export async function entryAtCursor(
  source: Source,
  segmentId: number,
  { settled, settledAtMs }: CursorRecord,
  acknowledged: SourcePosition | undefined,
  signal: AbortSignal,
): Promise<Fact<'entry'>> {
  if (settled === undefined || hasReached(acknowledged, settled)) return 'same';
  // Pulsar forgets its last position when all ledgers are deleted.
  const last = (await source.lastPosition(segmentId)) ?? (await source.retention.deletedUpTo(segmentId));
  if (!hasReached(last, settled)) return 'gone';
  const first = await nextEntry(source, segmentId, acknowledged, settled, signal);
  if (first === undefined || !hasReached(settled, first.position)) return 'deleted';
  const found = await entryReaching(source, segmentId, acknowledged, settled, signal);
  if (found === undefined || !isSameEntry(found.position, settled)) return 'gone';
  return settledAtMs === undefined || parseEntry(found.bytes).metadata.publishTimeMs === settledAtMs ? 'same' : 'gone';
}

/** Returns the first entry at or after `position`; undefined if there is none. `from` is a position that the source has returned. */
export async function entryReaching(
  source: Source,
  segmentId: number,
  from: SourcePosition | undefined,
  position: SourcePosition,
  signal: AbortSignal,
): Promise<StoredEntry | undefined> {
  // Only Pulsar is known to seek right. Other sources are read from `from` on.
  if (source.retention.entryAt) return nextEntry(source, segmentId, positionBefore(position), position, signal);
  for (let after = from; !hasReached(after, position);) {
    const { entries, gap, ended }: EntryRead = await source.read(segmentId, after, { ...PAGE, signal });
    const found = entries.find((entry) => hasReached(entry.position, position));
    if (found !== undefined || ended) return found;
    after = entries.at(-1)?.position ?? gap?.upTo ?? position;
  }
  return undefined;
}

/** Returns the first entry after a position that the source still has; undefined if it has deleted all up to `until`. */
export async function nextEntry(
  source: Source,
  segmentId: number,
  after: SourcePosition | undefined,
  until: SourcePosition,
  signal: AbortSignal,
): Promise<StoredEntry | undefined> {
  const { entries, gap } = await source.read(segmentId, after, { ...ONE_ENTRY, signal });
  if (gap === undefined || hasReached(gap.upTo, until)) return entries[0];
  return nextEntry(source, segmentId, gap.upTo, until, signal);
}
