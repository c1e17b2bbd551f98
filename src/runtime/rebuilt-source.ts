import { comparePositions, isSameEntry } from '../core/dedup/index.js';
import { parseEntry, type SourcePosition } from '../core/entry/index.js';
import { LAST_ENTRY_ID } from '../core/replication/index.js';
import type { CursorRecord, EntrySource, StoredEntry } from '../ports/index.js';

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
  const last = await source.lastPosition(segmentId);
  if (last === undefined || comparePositions(last, settled) < 0) return true;
  const entryAfter = async (position: SourcePosition | undefined): Promise<StoredEntry | undefined> => {
    // Without `reportsGaps`, the read would wait for a new entry if the source has deleted all its entries.
    const options = { maxEntries: 1, maxBytes: 1, signal, reportsGaps: true };
    const { entries, gap } = await source.read(segmentId, position, options);
    return gap === undefined || comparePositions(gap.upTo, settled) >= 0 ? entries[0] : entryAfter(gap.upTo);
  };
  const first = await entryAfter(acknowledged);
  if (first === undefined || comparePositions(first.position, settled) > 0) return false;
  const found = await entryAfter(positionBefore(settled));
  if (found === undefined || !isSameEntry(found.position, settled)) return true;
  return settledAtMs !== undefined && parseEntry(found.bytes).metadata.publishTimeMs !== settledAtMs;
}

export function positionBefore({ ledgerId, entryId }: SourcePosition): SourcePosition | undefined {
  if (entryId > 0n) return { ledgerId, entryId: entryId - 1n };
  return ledgerId > 0n ? { ledgerId: ledgerId - 1n, entryId: LAST_ENTRY_ID } : undefined;
}
