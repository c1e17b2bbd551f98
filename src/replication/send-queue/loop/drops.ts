/**
 * A destination takes a batch for a duplicate if its window has reached that position in another history of the source. The stored progress
 * names the positions at which that can happen, and the batches that it has hit.
 */
import { earliest, isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import { hullOf, isSkipped, liesIn } from './exclusions.js';
import type { Hole, PositionSpan, Progress } from './progress.js';

/** The hole, while a new batch can still get one of its positions. */
export function openHoleIn({ hole }: Progress): Hole | undefined {
  return isAfter(hole?.upTo, hole?.end) ? hole : undefined;
}

/** The dropped batches, until an operator has skipped the last of them. */
export function dropsIn(progress: Progress): PositionSpan | undefined {
  const { dropped } = progress;
  return dropped === undefined || isSkipped(progress, dropped.upTo) ? undefined : dropped;
}

/** Returns `progress` if it has these batches already. */
export function withDrops(progress: Progress, span: PositionSpan): Progress {
  const { dropped: before } = progress;
  if (!isAfter(span.upTo, before?.upTo)) return progress;
  const open = dropsIn(progress);
  const dropped = open === undefined ? { ...span, after: later(span.after, before?.upTo) } : hullOf(open, span);
  return { ...progress, dropped, lost: hullOf(progress.lost, dropped) };
}

/** Takes over the hole and the dropped batches that another loop has found. Returns `own` if nothing is new. */
export function withDropsOf(own: Progress, other: Progress): Progress {
  const isNewHole = other.life === own.life && isAfter(other.hole?.upTo, own.hole?.upTo);
  const merged = isNewHole ? { ...own, hole: other.hole } : own;
  return other.dropped === undefined ? merged : withDrops(merged, other.dropped);
}

/** Keeps the dropped batches, and those that a producer can still write into the hole, from being deleted. */
export function beforeDrops(progress: Progress, released: SourcePosition | undefined): SourcePosition | undefined {
  const hole = openHoleIn(progress);
  const dropped = dropsIn(progress);
  const beforeHole = hole === undefined ? released : earliest(released, hole.end);
  return dropped === undefined ? beforeHole : earliest(beforeHole, dropped.after);
}

/** The position after which the segment can have batches that the loop has not seen. */
export function seenUpTo(progress: Progress): SourcePosition | undefined {
  const hole = openHoleIn(progress);
  return hole === undefined ? progress.cursor : earliest(progress.cursor, hole.end);
}

/** True if the destination may have dropped the batch. No read can distinguish a batch that a restore has kept from a new batch in its hole. */
export function isInHole({ hole }: Progress, position: SourcePosition): boolean {
  return liesIn(position, hole);
}
