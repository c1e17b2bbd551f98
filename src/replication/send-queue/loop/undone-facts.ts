/** A failover of the source takes back stored progress. Some facts in it still hold, and a process that knows them stores them again. */

import { isAfter } from '../../../modules/entry/index.js';
import { withDropsOf } from './drops.js';
import { hullOf, withSkipsOf } from './exclusions.js';
import { lastSeenIn, type PositionSpan, type Progress } from './progress.js';
import { isSameProgress } from './progress-format.js';
import { withInheritanceOf, withLasting } from './progress-merge.js';
import type { SegmentRecord } from './segment-record.js';

/** The record that the process had of a segment before its sender. */
export interface KnownSegment {
  readonly record: SegmentRecord;
  /** True if the layout, or a new life, has shown a restore since. The record then does not answer for the segment. */
  readonly isBeforeRestore: boolean;
}

/** Returns `loaded` if nothing is new. */
export function withKnown(
  loaded: Progress,
  { record, isBeforeRestore }: KnownSegment,
  storeLife: string | undefined,
): Progress {
  if (!isBeforeRestore) return withLastLoop(withUnsaved(loaded, record), record);
  const restored = withRestored(loaded, record);
  return record.storeLife === storeLife ? restored : withLossesOfLastLife(restored, record);
}

/** Takes the progress that was made without a loop, unless a restore, a skip or a second process has changed the stored progress since. */
function withUnsaved(loaded: Progress, { progress, saved }: SegmentRecord): Progress {
  return saved !== undefined && isSameProgress(loaded, saved) ? progress : loaded;
}

/**
 * Takes the record of the last loop. The host can have deleted the batches that this loop had released, and pruned the ancestors that it
 * had taken over. Without its skips, the destination would seem to have the skipped batches. Returns `loaded` if nothing is new.
 */
function withLastLoop(loaded: Progress, { progress }: SegmentRecord): Progress {
  const released = progress.heals < loaded.heals ? loaded : withLasting(loaded, progress.lasting);
  return withDropsOf(withSkipsOf(withInheritanceOf(released, progress), progress), progress);
}

/**
 * Takes the record from before a restore that has changed the layout. That restore can also have removed released batches. Their release
 * does not return, because they would then look deleted, and a new batch at one of their positions would be dropped without a report.
 */
function withRestored(loaded: Progress, { progress, deletableUpTo }: SegmentRecord): Progress {
  const explained = isAfter(deletableUpTo, loaded.undoneUpTo) ? { ...loaded, undoneUpTo: deletableUpTo } : loaded;
  return withSkipsOf(withInheritanceOf(explained, progress), progress);
}

/** Takes the record from the last life of the store. Its loop could not store these facts any more, or a failover has undone them. */
function withLossesOfLastLife(loaded: Progress, { progress }: SegmentRecord): Progress {
  const lost = progress.lost === undefined ? loaded.lost : hullOf(loaded.lost, progress.lost);
  return withDropsOf(lost === loaded.lost ? loaded : { ...loaded, lost }, progress);
}

/** The batches that a loop has read, and that the host was not allowed to delete. */
export function unreleasedIn({ progress, deletableUpTo }: SegmentRecord): PositionSpan | undefined {
  const upTo = lastSeenIn(progress);
  return upTo && { after: deletableUpTo, upTo };
}
