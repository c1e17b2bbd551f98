/** A dedup window may forget a source segment once a descendant has sent to it. The missing watermark then shows no restore. */
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { overlaps } from '../../../modules/ring/index.js';
import type { CopyPlace } from '../cursor/restores.js';
import type { FactsFor } from './decision.js';
import { vouchesForParents } from './rewinds.js';

/**
 * Of the `missing` copies of a drained segment, returns those that no kept copy of a descendant follows. Parents are sent before
 * their children, so a restore would have taken that later copy too. `states` has the present state of each of the `later` copies.
 */
export function unexplainedCopies(
  missing: readonly CopyPlace[],
  later: readonly CopyPlace[],
  states: readonly FactsFor<'position'>[],
): readonly CopyPlace[] {
  if (!vouchesForParents(states)) return missing;
  const kept = later.filter((copy, i) => 'position' in copy && states[i]?.entry === 'same');
  return copiesWithout(missing, kept);
}

/** Returns those of the `missing` copies that share no keys with a `kept` copy of a descendant. */
export function copiesWithout(missing: readonly CopyPlace[], kept: readonly CopyPlace[]): readonly CopyPlace[] {
  return missing.filter((copy) => !kept.some((one) => sharesKeys(copy, one)));
}

/** Parents come before their children, as in the layout. */
export function descendantsOf(layout: Layout | undefined, segmentId: number): Segment[] {
  const ids = new Set([segmentId]);
  const descendants: Segment[] = [];
  for (const segment of layout?.segments.values() ?? []) {
    if (!segment.parentIds.some((id) => ids.has(id))) continue;
    ids.add(segment.segmentId);
    descendants.push(segment);
  }
  return descendants;
}

/** True if two copies are in the same remote segment, or in segments of which one has replaced the other. */
function sharesKeys(one: CopyPlace, other: CopyPlace): boolean {
  const [range, otherRange] = [one, other].map((copy) => ('position' in copy ? copy.range : undefined));
  return range && otherRange ? overlaps(range, otherRange) : one.segmentId === other.segmentId;
}
