/** Decides why the source no longer has a batch that the loop has seen. */
import { isAfter, isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';
import { hasFallen, hasNoBatch, type Progress } from './progress.js';
import type { ReadBatch, Retention } from './reads.js';

export interface MissingBatch {
  readonly position: SourcePosition;
  readonly isCopy: boolean;
  /** What the read that has missed the batch says about deletions. */
  readonly retention: Retention | undefined;
  /** True if the segment still has an earlier batch. */
  readonly hasEarlier: boolean;
  /** The progress that this loop had stored before it looked for the batch. */
  readonly saved: Progress;
  /** The progress that the store has shown after that, before this loop wrote it again. A restore takes it back too. */
  readonly stored: Progress;
  /** The host was allowed to delete up to here. */
  readonly releasedUpTo: SourcePosition | undefined;
  /** True if the layout has just shown a restore, before which this loop had read the batch, and had not released it. */
  readonly isAtRisk: boolean;
}

/** True if no deletion explains the loss. */
export function provesRestore(missing: MissingBatch): boolean {
  const { position, isCopy, retention, hasEarlier, saved, stored, releasedUpTo } = missing;
  if (retention !== undefined) {
    // A host names each batch that it deletes, apart from copies.
    const isCopyUndone = isAfter(position, releasedUpTo) && hasFallen(stored, saved) && hasEarlier;
    return isAfter(position, retention.deletedUpTo) && (!isCopy || isCopyUndone);
  }

  // The stored cursor can be from a write that came after the restore.
  if (missing.isAtRisk && hasEarlier) return true;
  if (!isAfter(position, releasedUpTo)) return false;
  // Progress that names the batch is from after its write. It has fallen because a second loop has overwritten it.
  const isNamed = [stored.first, stored.unconfirmed].some(
    (named) => named !== undefined && isSameEntry(named, position),
  );
  if (isNamed && !hasEarlier) return false;
  // A host can delete what the destination has, in any order. It deletes other batches only if they are the oldest.
  return isAfter(position, stored.cursor) && (hasEarlier || hasFallen(stored, saved) || hasNoBatch(stored));
}

/** What the loop can compare of two batches without opening them. */
export type Traits = Pick<ReadBatch<unknown>, 'bytes' | 'stamp'>;

/** A host need not return a stamp with each read. */
export function differ(a: Traits, b: Traits): boolean {
  if (a.bytes !== b.bytes) return true;
  if (a.stamp === undefined || b.stamp === undefined) return false;
  return a.stamp.min !== b.stamp.min || a.stamp.max !== b.stamp.max;
}
