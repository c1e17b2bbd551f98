import type { CursorRecord } from '../core/replication/index.js';

/** The result of writing cursors. */
export type CursorWrite =
  | { readonly type: 'written' }
  /** The write was fenced and stored nothing: a newer process, identified by `session`, has taken over one of the segments. */
  | { readonly type: 'fenced'; readonly session: number };

/**
 * Stores how far one topic is replicated to one remote cluster. When a write resolves, it must survive a crash. If a write
 * rejects, it may be stored or not, and is repeated.
 */
export interface CursorStore {
  /**
   * True if a restore of the remote takes these cursors back too, because its backups contain them. Otherwise a remote without floors
   * must keep a sealed segment until the replicator has checked it, or the replicator reports a possible loss.
   *
   * After a lost connection, such a store should reject the next write of each segment once. The replicator then checks
   * that no restore has removed the copies which that cursor passes.
   */
  readonly isOnRemote?: boolean | undefined;
  /**
   * Returns all cursor records, keyed by source segment id; empty if the topic was never replicated to this remote. Keys near
   * `Number.MAX_SAFE_INTEGER` are reserved for ownership records, which say which process replicates the topic or a segment.
   */
  load(): Promise<ReadonlyMap<number, CursorRecord>>;
  /** Like `load`, but may lack the records that others have written after the last finished `write` of this store. @internal */
  loadAsWritten?(): Promise<ReadonlyMap<number, CursorRecord>>;
  /** Lets segments with thin traffic store their progress in one write. @internal */
  readonly shared?:
    | {
        /** Says that a segment has progress which may be shared. */
        offer(segmentId: number): void;
        /** True while sharing is possible and worthwhile. */
        isActive(): boolean;
        /** Stores the `CursorProgress` of a record. The store must have a record of the same session. */
        write(segmentId: number, record: CursorRecord): Promise<CursorWrite>;
      }
    | undefined;
  /**
   * Writes all given records or none; undefined removes a record. If a stored record has a higher session number than the new
   * one, the whole write is refused. Removals are never refused.
   */
  write(records: ReadonlyMap<number, CursorRecord | undefined>): Promise<CursorWrite>;
}
