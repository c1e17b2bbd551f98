/**
 * A lane sends only after the stored cursor names its remote segment, because a later process searches no other for copies. A
 * restore can remove just that checkpoint, and leave the position of the cursor as it was.
 */
import { isSearched } from '../../core/replication/index.js';
import type { CursorRecord } from '../../ports/index.js';

/** A checkpoint that the store has confirmed. If it is dropped and stored again, it gets a new object. */
export interface StoredCheckpoint {
  readonly segmentId: number;
  readonly session: number;
  readonly remoteId: number;
}

export class StoredCheckpoints {
  private readonly bySegment = new Map<number, readonly StoredCheckpoint[]>();

  get all(): readonly StoredCheckpoint[] {
    return [...this.bySegment.values()].flat();
  }

  /** Call this before each write, because a load may see a write that has not been answered, or has failed. */
  writes(segmentId: number, record: CursorRecord | undefined): void {
    const isKept = ({ session, remoteId }: StoredCheckpoint) =>
      record?.session === session && record.checkpoints.has(remoteId) && isSearched(record, remoteId);
    const kept = this.bySegment.get(segmentId)?.filter(isKept) ?? [];
    if (kept.length > 0) this.bySegment.set(segmentId, kept);
    else this.bySegment.delete(segmentId);
  }

  written(segmentId: number, record: CursorRecord): void {
    const known = this.bySegment.get(segmentId) ?? [];
    const isNew = (remoteId: number) => isSearched(record, remoteId) && !known.some((one) => one.remoteId === remoteId);
    const { session, checkpoints } = record;
    const added = [...checkpoints.keys()].filter(isNew).map((remoteId) => ({ segmentId, session, remoteId }));
    if (added.length > 0) this.bySegment.set(segmentId, [...known, ...added]);
  }

  /** True if loaded records lack a checkpoint from before the load, although no write has dropped it since. */
  isLost(checkpoint: StoredCheckpoint, records: ReadonlyMap<number, CursorRecord>): boolean {
    const { segmentId, session, remoteId } = checkpoint;
    const stored = records.get(segmentId);
    if (stored?.session !== session || isSearched(stored, remoteId)) return false;
    return this.bySegment.get(segmentId)?.includes(checkpoint) === true;
  }
}
