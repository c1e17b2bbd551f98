/** The invariants of layouts and controllers. The checks share no code with the decisions that they check. */

import {
  boundariesOf,
  equalShapes,
  parseShape,
  type Shape,
  shapeOf,
} from '../../../../src/modules/join-lattice/internal.js';
import { type Cell, formatLayout, type Layout, parseLayout } from '../../../../src/modules/layout/index.js';
import { siblingBoundaries } from '../../../../src/modules/merge-rule/index.js';
import type { BucketMarks, ColdMarks, PeerState } from '../../../../src/modules/merge-rule/internal.js';
import { covers, formatRange, type HashRange } from '../../../../src/modules/ring/index.js';
import {
  type ControllerEvent,
  type ControllerState,
  joinedBase,
  statedShape,
} from '../../../../src/replication/convergence/index.js';
import { planOperations } from '../../../../src/replication/layout-changes/index.js';

/**
 * Checks that a newly written layout is valid, increments the epoch, and changes at least one boundary. A repair (`isHealing`)
 * only replaces segments that were already sealed, so it may leave the boundaries unchanged.
 */
export function checkWrite(before: Layout, after: Layout, isHealing = false): string | undefined {
  // Formatting and parsing a layout must not change its boundaries. Check only every fourth layout, because this is slow.
  const again = after.epoch % 4 === 1 ? parseLayout(JSON.parse(JSON.stringify(formatLayout(after)))) : after;
  if (!equalShapes(shapeOf(again), shapeOf(after))) return 'the record of a layout does not give it back';
  if (after.epoch !== before.epoch + 1) return `the epoch went from ${before.epoch} to ${after.epoch}`;
  return !isHealing && equalShapes(shapeOf(before), shapeOf(after)) ? 'the epoch advanced without a change' : undefined;
}

/** Checks that no list of segments or boundaries in a controller's advertised state is longer than `limit`. */
export function checkSize({ shape, base = [] }: PeerState, limit: number): string | undefined {
  const lists = [shape.cells, base, ...shape.cells.map(({ entryBucketSplits }) => entryBucketSplits)];
  const largest = Math.max(...lists.map(({ length }) => length));
  return largest > limit ? `the state has a list of ${largest} boundaries, and ${limit} are allowed` : undefined;
}

/** Checks a controller's state: its shape is valid, and each cold mark is between siblings or on an existing bucket boundary. */
export function checkStatement({ shape, base, coldMarks }: PeerState): string | undefined {
  parseShape(shape);
  if (coldMarks === undefined) return undefined;
  const siblings = new Set(siblingBoundaries(shape, base));
  const stray = coldMarks.segments.find((boundary) => !siblings.has(boundary));
  if (stray !== undefined) return `the state marks ${stray.toString(16)}, which is not between siblings`;
  const mark = coldMarks.buckets.find(({ range, boundaries }) =>
    shape.cells.some((cell) => covers(cell.range, range) && !includesAll(cell.entryBucketSplits, boundaries)),
  );
  return mark === undefined ? undefined : `the state marks buckets of ${formatRange(mark.range)} that it does not have`;
}

/**
 * Checks that a controller removes a segment or bucket boundary only if its own cluster has a cold mark on the boundary and no
 * other cluster needs it. `state` is the controller's state when it decided on the removal.
 */
export function checkRemoval(
  state: ControllerState,
  before: Shape,
  after: Shape,
  mayGo: readonly number[] = [],
): string | undefined {
  const kept = new Set([...boundariesOf(after), ...mayGo]);
  const removed = boundariesOf(before).filter((boundary) => !kept.has(boundary));
  for (const boundary of removed) {
    const holder = holderOf(state, boundary);
    if (holder !== undefined) return `${boundary.toString(16)} was removed, and ${holder}`;
  }
  for (const [range, own, next] of overlaps(before, after)) {
    for (const boundary of own.entryBucketSplits) {
      if (next.entryBucketSplits.includes(boundary)) continue;
      const holder = bucketHolderOf(state, range, boundary);
      if (holder === undefined) continue;
      return `bucket boundary ${boundary.toString(16)} of ${formatRange(range)} was removed, and ${holder}`;
    }
  }
  return undefined;
}

/**
 * Checks that a controller does not plan to remove a boundary that some cluster needs, unless the host cannot create that
 * boundary. Applies to hosts that perform one split or merge at a time. Assumes that only this controller changed the layout
 * between the two given controller states. `event` has led from the first state to the second.
 */
export function checkPlan(
  before: ControllerState,
  after: ControllerState,
  event: ControllerEvent['type'],
): string | undefined {
  const { layout, options } = after;
  if (options.operations === undefined) return 'an operation is asked for on a host that has none';
  const [stated, next] = [statedShape(before), statedShape(after)];
  // Only an operator withdraws a manual mark. After any other event, a missing mark was dropped together with its boundary.
  const givenUp = event === 'manual' ? [] : unneededPlans({ ...after, manualMarks: before.manualMarks }, stated);
  if (checkRemoval(after, stated, next, givenUp) === undefined) return undefined;
  const { operations, unreachable } = planOperations(layout, stated, {
    ...options.operations,
    base: joinedBase(after),
  });
  if (operations.length === 0) return checkRemoval(after, shapeOf(layout), next);
  const impossible = unreachable.flatMap((part) => (part.type === 'boundaries' ? part.boundaries : []));
  return checkRemoval(after, stated, next, [...impossible, ...givenUp]);
}

/** Returns the segment boundaries that are only planned, and that no cluster needs. */
function unneededPlans(state: ControllerState, planned: Shape): number[] {
  const existing = boundariesOf(shapeOf(state.layout));
  return boundariesOf(planned).filter(
    (boundary) => !existing.includes(boundary) && holderOf(state, boundary) === undefined,
  );
}

/** Returns the reason why a segment boundary must stay; undefined if it may be removed. */
function holderOf(state: ControllerState, boundary: number): string | undefined {
  if (!marksOf(state).some(({ segments }) => segments.includes(boundary))) return 'it has no mark';
  return peerThat(state, ({ shape, coldMarks }) => {
    return boundariesOf(shape).includes(boundary) && !coldMarks?.segments.includes(boundary);
  });
}

function bucketHolderOf(state: ControllerState, range: HashRange, boundary: number): string | undefined {
  if (!marksOf(state).some(({ buckets }) => isCold(buckets, range, boundary))) return 'it has no mark';
  return peerThat(state, ({ shape, coldMarks }) =>
    [...overlaps(shape, { cells: [{ range, entryBucketSplits: [] }] })].some(
      ([shared, cell]) =>
        cell.entryBucketSplits.includes(boundary) && !isCold(coldMarks?.buckets ?? [], shared, boundary),
    ),
  );
}

function peerThat({ peers }: ControllerState, demands: (state: PeerState) => boolean): string | undefined {
  for (const { cluster, state, unsupported } of peers.values()) {
    if (unsupported && state === undefined) continue;
    if (state === undefined) return `${cluster} is not heard`;
    if (demands(state)) return `${cluster} demands it`;
  }
  return undefined;
}

function marksOf({ policyMarks, manualMarks }: ControllerState): ColdMarks[] {
  return policyMarks === undefined ? [manualMarks] : [policyMarks, manualMarks];
}

function isCold(marks: readonly BucketMarks[], range: HashRange, boundary: number): boolean {
  let next = range.start;
  for (const mark of marks) {
    if (mark.range.start <= next && mark.boundaries.includes(boundary)) next = Math.max(next, mark.range.end + 1);
  }
  return next > range.end;
}

/** Yields each range in which a segment of `a` and a segment of `b` overlap, with both segments. */
function* overlaps(a: Shape, b: Shape): Generator<readonly [HashRange, Cell, Cell]> {
  for (const own of a.cells) {
    for (const other of b.cells) {
      const start = Math.max(own.range.start, other.range.start);
      const end = Math.min(own.range.end, other.range.end);
      if (start <= end) yield [{ start, end }, own, other];
    }
  }
}

function includesAll(list: readonly number[], boundaries: readonly number[]): boolean {
  return boundaries.every((boundary) => list.includes(boundary));
}
