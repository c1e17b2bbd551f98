import type { DedupSnapshot } from '../../modules/dedup-keys/index.js';
import type { Layout } from '../../modules/layout/index.js';

/** A segment that stores entries from other clusters. */
export interface CopySegment {
  /** True if the segment is sealed. It then takes no more entries. */
  readonly sealed: boolean;
  /** The segment's last persisted dedup state. For a new segment, the function `inheritedWindow` gives the initial state. */
  readonly window: DedupSnapshot;
}

/** Stores the entries that other clusters send to a topic of this cluster. */
export interface CopyStore {
  /** The largest entry that the topic stores, in bytes. */
  readonly maxEntryBytes: number;
  /** The most entries and bytes that one call of `update` gets. A larger entry comes alone. Default: a whole request. */
  readonly writeLimits?: { readonly maxEntries: number; readonly maxBytes: number };
  /** Yields the layout now and after every change, until the signal aborts. */
  layouts(signal: AbortSignal): AsyncIterable<Layout>;
  /** Returns undefined if the segment does not exist, or was deleted. */
  segment(segmentId: number): Promise<CopySegment | undefined>;
  /**
   * In one transaction: locks the segment, gives its stored dedup state to `decide`, appends the returned entries, and replaces the
   * dedup state with the returned `window`. Returns `sealed` without calling `decide` if the segment is sealed or does not exist. A
   * store without locks may call `decide` again after a conflict. If the call rejects, the source cluster resends the entries.
   */
  update(
    segmentId: number,
    decide: (window: DedupSnapshot) => { readonly entries: readonly Uint8Array[]; readonly window: DedupSnapshot },
  ): Promise<'stored' | 'sealed'>;
}
