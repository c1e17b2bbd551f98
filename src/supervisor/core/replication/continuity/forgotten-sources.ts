/** A dedup window may forget a source segment once a descendant has sent to it. The missing watermark then shows no restore. */
import { hasReached } from '../../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../../modules/layout/index.js';
import type { CursorRecord, LastCopy } from '../cursor/cursor-record.js';
import { type CopyPlace, sharesKeys } from '../cursor/restores.js';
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
  return missing.filter((copy) => !kept.some((one) => sharesKeys(copy, one)));
}

/**
 * Returns those of the `missing` copies that no `hidden` copy of a descendant follows. Until the descendant's cursor has passed it, a
 * hidden copy may have arrived just after a restore. It then explains only a copy that was hidden too.
 */
export function unexplainedByHidden(
  missing: readonly CopyPlace[],
  hidden: readonly LastCopy[],
  { settled }: CursorRecord,
): readonly CopyPlace[] {
  const passed = hidden.filter(({ position }) => hasReached(settled, position));
  return missing.filter((copy) => !('position' in copy ? passed : hidden).some((one) => sharesKeys(copy, one)));
}

/** True if a restore was found before the cursor had passed any entry. The copies that it names may be from after that restore. */
export function isRestoredAtStart({ settled, stepBack }: CursorRecord): boolean {
  return stepBack?.side === 'remote' && settled === undefined && stepBack.to === undefined;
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
