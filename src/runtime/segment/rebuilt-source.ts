import { comparePositions, isSameEntry } from '../../core/dedup/index.js';
import { parseEntry, type SourcePosition } from '../../core/entry/index.js';
import { LAST_ENTRY_ID } from '../../core/replication/index.js';
import type { CursorRecord, EntrySource, StoredEntry } from '../../ports/index.js';

/**
 * True if a partition of a classic topic was deleted and created again since its cursor was stored. Classic topics have no
 * creation time, so this compares the publish time of the entry at the cursor with the stored one. Rejects if the source cannot
 * be read.
 */
export async function isRebuilt(
  source: EntrySource,
  segmentId: number,
  { settled, settledAtMs }: CursorRecord,
  acknowledged: SourcePosition | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  if (settled === undefined) return false;
  if (acknowledged !== undefined && comparePositions(acknowledged, settled) >= 0) return false;
  // Pulsar forgets its last position when all ledgers are deleted.
  const last = (await source.lastPosition(segmentId)) ?? (await source.deletedUpTo?.(segmentId));
  if (last === undefined || comparePositions(last, settled) < 0) return true;
  const entryAfter = (position: SourcePosition | undefined) => nextEntry(source, segmentId, position, settled, signal);
  const first = await entryAfter(acknowledged);
  if (first === undefined || comparePositions(first.position, settled) > 0) return false;
  const found = await entryAfter(positionBefore(settled));
  if (found === undefined || !isSameEntry(found.position, settled)) return true;
  return settledAtMs !== undefined && parseEntry(found.bytes).metadata.publishTimeMs !== settledAtMs;
}

/** Returns the first entry after a position that the source still has; undefined if it has deleted all up to `until`. */
export async function nextEntry(
  source: EntrySource,
  segmentId: number,
  after: SourcePosition | undefined,
  until: SourcePosition,
  signal: AbortSignal,
): Promise<StoredEntry | undefined> {
  // Without `reportsGaps`, the read would wait for a new entry if the source has deleted all its entries.
  const options = { maxEntries: 1, maxBytes: 1, signal, reportsGaps: true };
  const { entries, gap } = await source.read(segmentId, after, options);
  if (gap === undefined || comparePositions(gap.upTo, until) >= 0) return entries[0];
  return nextEntry(source, segmentId, gap.upTo, until, signal);
}

export function positionBefore({ ledgerId, entryId }: SourcePosition): SourcePosition | undefined {
  if (entryId > 0n) return { ledgerId, entryId: entryId - 1n };
  return ledgerId > 0n ? { ledgerId: ledgerId - 1n, entryId: LAST_ENTRY_ID } : undefined;
}
