/**
 * Changes a layout to the given segment and bucket boundaries in one step. Each segment that differs is sealed and directly
 * replaced by the final ones. So there are no temporary segments, which would have to be replicated before the final ones can
 * start.
 */

import { equalCells, parseShape, type Shape } from '../../modules/join-lattice/internal.js';
import type { Layout, Segment } from '../../modules/layout/index.js';
import { type Cell, type NewSegment, replaceSegments, requireShape } from '../../modules/layout/index.js';
import { parseBoundaries, unionBoundaries } from '../../modules/ring/index.js';

/** The options of `applyShape`. */
export interface ApplyShapeOptions {
  /** The current time in milliseconds since the epoch. */
  readonly nowMs: number;
  /** The topic's initial segment boundaries, learned from peers. Recorded in the layout only if its shape changes too. */
  readonly base?: readonly number[];
}

/**
 * Returns the layout with the boundaries of `target` and the next epoch, or the same object if it already has them. New segments
 * get their ids in range order. Throws `invalidShape` for a bad target, `invalidArgument` for a bad option, and
 * `invalidOperation` if several legacy segments are active.
 */
export function applyShape(layout: Layout, target: Shape, options: ApplyShapeOptions): Layout {
  parseShape(target);
  requireShape(layout);
  const created = newSegments(layout.active, target.cells);
  if (created.length === 0) return layout;
  return replaceSegments(layout, created, options.nowMs, joinedBase(layout.base, options.base));
}

function newSegments(active: readonly Segment[], cells: readonly Cell[]): NewSegment[] {
  const created: NewSegment[] = [];
  let first = 0;
  for (const cell of cells) {
    while ((active[first] as Segment).range.end < cell.range.start) first++;
    if (equalCells(cell, active[first])) continue;
    const parentIds: number[] = [];
    for (let i = first; i < active.length; i++) {
      const segment = active[i] as Segment;
      if (segment.range.start > cell.range.end) break;
      parentIds.push(segment.segmentId);
    }
    created.push({ range: cell.range, entryBucketSplits: cell.entryBucketSplits, parentIds });
  }
  return created;
}

function joinedBase(own: readonly number[] | undefined, other: readonly number[] | undefined) {
  if (other === undefined || other.length === 0) return own;
  return unionBoundaries(own ?? [], parseBoundaries(other, 'base', 'invalidArgument'));
}
