/**
 * Decides whether a last copy stays evidence, after a check that has found no lost copy. A backup can bring a pruned segment back
 * without its last copy. So the copy stays evidence until other evidence would show that restore.
 */
import type { Fact } from './facts.js';
import type { InheritedBy } from './heirs.js';

export interface LastCopyFacts {
  /** The present state of the remote segment that has the copy. */
  readonly segment: Fact<'segment'>;
  readonly isSealed: boolean;
  /** False if the cursor relies only on the floors of that segment. */
  readonly hasPosition: boolean;
  /** True if the segment is gone, and nothing shows that it had the copy. */
  readonly isUnchecked: boolean;
  readonly areCursorsOnRemote: boolean;
}

/** The facts from after the heirs of the segment have answered. */
export interface HeirFacts {
  /** Undefined if the cursor cannot name the heirs, or they have no dedup windows. */
  readonly shownBy: InheritedBy | undefined;
  /** True if the remote has a pin, and the stored cursor lacks the copy. */
  readonly isOnlyPinned: boolean;
  /** The remote segments with a higher id that the cursor names. */
  readonly later: readonly ('kept' | 'pruned')[];
}

/** `distrustHeirs` keeps the copy, but no longer asks its heirs. With `forget`, the watermarks of the heirs become evidence. */
export type LastCopyFate = 'keep' | 'distrustHeirs' | 'forget';

/** The facts of the heirs cost requests. After `askHeirs`, the caller must call this again with those facts. */
export function lastCopyFate(facts: LastCopyFacts, heirs?: HeirFacts): LastCopyFate | 'askHeirs' {
  const { segment, isSealed, hasPosition, isUnchecked, areCursorsOnRemote } = facts;
  // The seal check must still report this copy.
  if (isUnchecked && !areCursorsOnRemote) return 'keep';
  if (segment === 'replaced') return 'forget';
  // An active segment has no heirs. Without a position, there is nothing to compare with the heirs.
  if (segment === 'same' && !(isSealed && hasPosition)) return 'keep';
  if (heirs === undefined) return 'askHeirs';
  // A send replaces a floor, so a floor cannot take the place of the copy.
  if (heirs.shownBy === 'floors') return 'keep';
  if (segment === 'same') return heirs.shownBy === 'watermarks' ? 'keep' : 'distrustHeirs';
  return hasOtherEvidence(facts, heirs) ? 'forget' : 'keep';
}

/** True if other evidence shows each restore that the copy in a pruned segment would show. */
function hasOtherEvidence({ hasPosition, areCursorsOnRemote }: LastCopyFacts, heirs: HeirFacts): boolean {
  // If the write of its cursor fails, the check before the next attempt needs the copy.
  if (areCursorsOnRemote && heirs.isOnlyPinned) return false;
  if (heirs.shownBy === 'watermarks') return true;
  // The seal check shows a later restore only while the cursor names a pruned segment.
  const needsSealCheck = hasPosition && !areCursorsOnRemote;
  return needsSealCheck ? heirs.later.includes('pruned') : heirs.later.length > 0;
}
