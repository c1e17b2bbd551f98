import { hasReached, isSameEntry, parseEntry, positionBefore, type SourcePosition } from '../../core/entry/index.js';
import type { Fact } from '../../core/replication/index.js';
import type { CursorRecord, StoredEntry } from '../../ports/index.js';
import type { Source } from '../source.js';
import { ONE_ENTRY } from '../step-backs/lost-copies.js';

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
  const last = (await source.lastPosition(segmentId)) ?? (await source.retention?.deletedUpTo(segmentId));
  if (!hasReached(last, settled)) return 'gone';
  const entryAfter = (position: SourcePosition | undefined) => nextEntry(source, segmentId, position, settled, signal);
  const first = await entryAfter(acknowledged);
  if (first === undefined || !hasReached(settled, first.position)) return 'deleted';
  const found = await entryAfter(positionBefore(settled));
  if (found === undefined || !isSameEntry(found.position, settled)) return 'gone';
  return settledAtMs === undefined || parseEntry(found.bytes).metadata.publishTimeMs === settledAtMs ? 'same' : 'gone';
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
