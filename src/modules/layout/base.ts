/**
 * Base boundaries are the segment boundaries with which a topic was created, if its segment count was not a power of two.
 * Midpoint splits usually cannot restore them, so segments are never merged across a base boundary.
 */
import { RING_END } from '../ring/index.js';
import { isLegacy, type Segment } from './segment.js';

/**
 * Derives the topic's initial boundaries from the non-legacy segments created at epoch 0. Undefined if the number of these
 * segments is a power of two, or if one of them was pruned.
 */
export function deriveBase(segments: Iterable<Segment>): readonly number[] | undefined {
  const first = [...segments].filter((segment) => segment.createdAtEpoch === 0 && !isLegacy(segment));
  if ((first.length & (first.length - 1)) === 0) return undefined;
  first.sort((a, b) => a.range.start - b.range.start);
  let next = 0;
  for (const { range } of first) {
    if (range.start !== next) return undefined;
    next = range.end + 1;
  }
  return next === RING_END + 1 ? first.slice(1).map((segment) => segment.range.start) : undefined;
}
