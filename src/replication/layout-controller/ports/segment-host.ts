/**
 * Creates and seals the segments of a topic. There are two kinds of hosts: either isthmus stores the layout and then creates the
 * segments, or the host does both itself when it is asked for a split or a merge, as an unmodified Pulsar broker does.
 */

import type { Layout, Segment } from '../../../modules/layout/index.js';
import type { Operation } from '../../layout-changes/index.js';
import type { LayoutReader, LayoutStore } from './layout-store.js';

/** A host for which isthmus stores the layout. Its methods must be idempotent, because calls are repeated after a crash. */
export interface AtomicSegmentHost {
  readonly supports: { readonly atomicLayoutChange: true };
  /** Lists all existing segments. */
  list(): Promise<readonly { readonly segmentId: number; readonly sealed: boolean }[]>;
  /**
   * Creates segments of the stored layout, and initializes each subscription's position in the new segments. Existing segments
   * are left unchanged. A segment that a newer layout no longer lists as active must not accept messages.
   */
  create(segments: readonly Segment[]): Promise<void>;
  /** Closes segments for writing, for good. Does nothing for those that are already sealed. */
  seal(segmentIds: readonly number[]): Promise<void>;
}

/** The result of a split, a merge or another change by the host. */
export type OperationResult =
  /** The host has performed the layout operation. `layout` is the resulting layout. */
  | { readonly type: 'performed'; readonly layout: Layout }
  /** The host refused the layout operation, or its outcome is unknown. isthmus then reloads the layout. */
  | { readonly type: 'failed'; readonly reason: string };

/** A host that manages the layout itself: isthmus can only request one split or merge at a time. */
export interface PlanningSegmentHost {
  /** `maxBuckets` is the most buckets per segment that the host accepts, 1..65536. */
  readonly supports: { readonly atomicLayoutChange: false; readonly maxBuckets: number };
  /** Splits or merges segments, or changes the buckets of one. Fails if the layout has changed since the operation was chosen. */
  perform(operation: Operation): Promise<OperationResult>;
}

/** The interfaces for changing a topic's segments and storing its layout. The store is read-only if the host manages layouts. */
export type LayoutHost =
  | { readonly store: LayoutStore; readonly segments: AtomicSegmentHost }
  | { readonly store: LayoutReader; readonly segments: PlanningSegmentHost };
