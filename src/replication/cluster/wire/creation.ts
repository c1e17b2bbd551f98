/** What a receiver needs to create a topic like that of the sender. */
import { checkObject } from '../../../modules/errors.js';
import { parseShape, type Shape, shapeOf } from '../../../modules/join-lattice/index.js';
import { checkStorable, createLayout, hasShape, type Layout, type Segment } from '../../../modules/layout/index.js';
import { FULL_RANGE, parseBoundaries } from '../../../modules/ring/index.js';

/** A topic without a layout has no shape and no base. */
export interface Creation {
  readonly shape?: Shape;
  /** The boundaries that no merge removes. */
  readonly base?: readonly number[];
  /** True if the sender has never sent in this topic, so that the receiver probably lacks it. */
  readonly isLikely?: true | undefined;
}

/** Fixed partitions cannot take copies. One segment with one bucket takes the batches of all partitions verbatim. */
const ONE_SEGMENT: Shape = { cells: [{ range: FULL_RANGE, entryBucketSplits: [] }] };

/** `layout` is the stored layout of the topic, if it has one. */
export function creationOf(layout: Layout | undefined): Creation {
  if (layout === undefined) return {};
  if (!hasShape(layout)) return { shape: ONE_SEGMENT };
  return { shape: shapeOf(layout), ...(layout.base !== undefined && { base: layout.base }) };
}

/** Needs no check of the creation, which costs as much as its segments. */
export function segmentCountOf(creation: Creation): number {
  const cells = creation?.shape?.cells;
  return Array.isArray(cells) ? cells.length : 1;
}

/** The first layout of the created topic. Throws for a malformed value. */
export function layoutFor(creation: Creation, nowMs: number): Layout | undefined {
  checkObject('create', creation);
  if (creation.shape === undefined) return undefined;
  const { cells } = parseShape(creation.shape, 'create.shape: ');
  const base = parseBoundaries(creation.base ?? [], 'create.base');
  const boundaries = cells.slice(1).map(({ range }) => range.start);
  // Boundaries that came from splits must not become a base. The epoch stays 0, because only then a segment has no ancestors.
  const { base: _, ...even } = createLayout({ boundaries, buckets: 1, nowMs });
  const active = even.active.map((segment, i): Segment => ({ ...segment, ...cells[i] }));
  const segments = new Map(active.map((segment) => [segment.segmentId, segment]));
  return checkStorable({ ...even, active, segments, ...(base.length > 0 && { base }) });
}
