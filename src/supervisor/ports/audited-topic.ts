import type { SourcePosition } from '../../modules/entry/index.js';
import type { MoveOptions } from '../../modules/fit-checks/internal.js';
import type { Layout, Segment } from '../../modules/layout/index.js';
import type { SegmentHash } from '../../modules/ring/index.js';
import type { Send, SendResult, StoredEntry } from '../core/replication/index.js';
import type { CursorStore } from './cursor-store.js';
import type { SchemaTranslator } from './schema-translator.js';

/**
 * Reads a topic on one cluster, to compare it with another. No method changes the topic or keeps its entries from being deleted. A
 * call that rejects is repeated, unless its segment has left the layout.
 */
export interface AuditedTopic {
  readonly cluster: string;
  /** As in `EntrySource`. */
  readonly segmentHash?: SegmentHash | undefined;
  /** Returns the current layout, not a cached one. */
  layout(): Promise<Layout>;
  /** A position at or after the last entry of an active segment, and before every later entry. Undefined if there was no entry. */
  end(segment: Segment): Promise<SourcePosition | undefined>;
  /** Entries up to this position may be deleted, and all later ones are kept. Undefined only if none was ever deleted. */
  deletedUpTo(segment: Segment): Promise<SourcePosition | undefined>;
  /**
   * Like `deletedUpTo`, but the present retention rules no deletion out, because it may have been raised. If the segment shows it,
   * `beforeMs` is a time before which the deleted entries were stored; 0 if there are none. @internal
   */
  deletedPart?(
    segment: Segment,
  ): Promise<{ readonly upTo: SourcePosition | undefined; readonly beforeMs: number | undefined }>;
  /** About how many bytes the entries of the topic have. With it, a long comparison reports the time that remains. */
  storedBytes?(): Promise<number>;
  /**
   * Returns a position up to which the entries were stored before `sinceMs`; undefined if it knows none. A topic that does not know
   * when it stored them asks `isOld` about samples of consecutive entries. @internal
   */
  placeBefore?(
    segment: Segment,
    search: { readonly sinceMs: number; isOld(sample: readonly StoredEntry[]): boolean },
    signal: AbortSignal,
  ): Promise<SourcePosition | undefined>;
  /**
   * Yields the entries after the position `after`, up to `through` or to the end of a sealed segment. Leaves out deleted entries, and
   * may leave out markers.
   */
  read(
    segment: Segment,
    range: { readonly after: SourcePosition | undefined; readonly through: SourcePosition | 'end' },
    signal: AbortSignal,
  ): AsyncIterable<readonly StoredEntry[]>;
}

/** Keeps the progress of a comparison of one direction, as a JSON object. All processes see the same value. */
export interface AuditStore {
  /** Returns the last saved value; undefined if there is none. */
  load(): Promise<unknown>;
  /** Replaces the value; undefined removes it. */
  save(progress: object | undefined): Promise<void>;
}

/** The ports for comparing one direction of a topic. */
export interface AuditPorts {
  readonly source: AuditedTopic;
  readonly destination: AuditedTopic;
  /** The cursors of the direction's replicator. */
  readonly cursors: Pick<CursorStore, 'load'>;
  readonly store: AuditStore;
  /** Keeps the progress of a long `verify`, so that an interrupted one continues. */
  readonly verifyStore?: AuditStore | undefined;
  /** The names under which a producer may list the destination. Default: only the name of its cluster. */
  readonly toNames?: readonly string[] | undefined;
  /** Present if the direction is a move, as in the options of its replicator. */
  readonly move?: MoveOptions | undefined;
}

/** Writes missing messages to the destination. */
export interface RepairPorts {
  /** The size of the largest entry that `append` stores, in bytes. Rejects if the cluster does not answer. */
  maxEntryBytes(): Promise<number>;
  /** Adds one entry at the end of a segment. */
  append(segment: Segment, send: Send): Promise<SendResult>;
  /** Without a translator, schema versions are copied unchanged. */
  readonly schemas?: SchemaTranslator;
  /**
   * Runs `work` while no other repair of the direction runs. Rejects if another one does not end soon. `append` fails once the lock
   * is lost. @internal
   */
  exclusively?<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T>;
}
