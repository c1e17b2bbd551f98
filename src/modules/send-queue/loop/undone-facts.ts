/** A failover of the source takes back stored progress. Some facts in it still hold, and a process that knows them stores them again. */
import { isAfter } from '../../entry/index.js';
import { withSkipsOf } from './exclusions.js';
import { lastSeenIn, type PositionSpan, type Progress } from './progress.js';
import { withLasting } from './progress-merge.js';
import type { SegmentRecord } from './segment-record.js';

/**
 * Takes the record of the last loop. The host can have deleted the batches that this loop had released. Without its skips, the destination
 * would seem to have those batches. Returns `loaded` if nothing is new.
 */
export function withLastLoop(loaded: Progress, { progress }: SegmentRecord): Progress {
  const released = progress.heals < loaded.heals ? loaded : withLasting(loaded, progress.lasting);
  return withSkipsOf(released, progress);
}

/** Takes the record from before a restore that has changed the layout. That restore can also have removed released batches. */
export function withRestored(loaded: Progress, { progress, deletableUpTo }: SegmentRecord): Progress {
  const explained = isAfter(deletableUpTo, loaded.undoneUpTo) ? { ...loaded, undoneUpTo: deletableUpTo } : loaded;
  return withSkipsOf(explained, progress);
}

/** The batches that a loop has read, and that the host was not allowed to delete. */
export function unreleasedIn({ progress, deletableUpTo }: SegmentRecord): PositionSpan | undefined {
  const upTo = lastSeenIn(progress);
  return upTo && { after: deletableUpTo, upTo };
}
