import type { Layout } from '../../../modules/layout/index.js';

/** The result of a compare-and-set write of a topic's layout. */
export type CommitResult =
  | { readonly type: 'committed' }
  /** Nothing was stored, because the stored layout has another epoch than expected: another process has changed it. */
  | { readonly type: 'conflict' }
  /** It is unknown whether the layout was stored. */
  | { readonly type: 'failed'; readonly reason: string };

/** Reads the stored layout of a topic. If a promise rejects, the store cannot be reached, and the call is repeated. */
export interface LayoutReader {
  load(): Promise<Layout>;
  /** Yields the layout now and after changes, until the signal aborts. It may leave out versions between quick changes. */
  watch(signal: AbortSignal): AsyncIterable<Layout>;
}

/** Stores the layout of a topic. Needed if isthmus creates and seals the segments. */
export interface LayoutStore extends LayoutReader {
  /**
   * Replaces the layout, if the stored one still has the epoch `expectedEpoch`. If several processes do this at the same time,
   * only one succeeds. If the write fails, for example because the disk is full, return `failed` or reject: both mean the same.
   * The layout must then be stored completely or not at all.
   */
  commit(expectedEpoch: number, layout: Layout): Promise<CommitResult>;
}
