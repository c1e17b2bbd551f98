import type { SourcePosition } from '../../../modules/entry/index.js';

/** Keeps a replicated entry unacknowledged while no process runs. */
export interface LeftEntries {
  /**
   * Moves the subscription to just before an entry. This must be the last call for the segment. True if the source has confirmed the
   * move, and keeps the entry until something moves the subscription again.
   */
  leave(segmentId: number, position: SourcePosition): Promise<boolean>;
  isUnacknowledged(segmentId: number, position: SourcePosition): Promise<boolean>;
}
