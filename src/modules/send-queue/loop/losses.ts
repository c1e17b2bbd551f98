/** Compares the progress of a segment with a view of the destination. */
import { earliest, isAfter, type SourcePosition } from '../../entry/index.js';
import type { DescribedSource } from '../receiver/messages.js';
import {
  batchOf,
  type Claim,
  commonPosition,
  cursorAt,
  highestOf,
  type InheritedClaim,
  includes,
  rangesOf,
  spans,
} from './evidence.js';
import type { Pauses } from './pauses.js';
import type { Progress } from './progress.js';
import type { View } from './view.js';

/** The claims that a view lacks. */
export interface Losses {
  readonly own: readonly Claim[];
  readonly inherited: readonly InheritedClaim[];
}

/** The windows that a view must have, to be compared with the progress. The range of a segment includes all its claims. */
export function sourcesOf(segment: DescribedSource, { inherited }: Progress): DescribedSource[] {
  const producers = new Set([segment.producer, ...inherited.map(({ producer }) => producer)]);
  return Array.from(producers, (producer) => ({ producer, range: segment.range }));
}

/**
 * Returns undefined if the view has all evidence. The progress must be from before the request, because a slow response lacks the
 * copies that were confirmed meanwhile. `isRetained` says whether the source still has the segment of a producer key.
 */
export function lossesIn(
  view: View,
  segment: DescribedSource,
  progress: Progress,
  isRetained: (producer: string) => boolean,
): Losses | undefined {
  const shown = view.evidenceOf(segment.producer, segment.range);
  const own = progress.evidence.filter((claim) => !includes(shown, claim));
  const inherited = progress.inherited.filter((claim) => {
    const ofAncestor = view.evidenceOf(claim.producer, claim.range);
    // A host may delete the windows of a pruned segment. A restore would have removed the later copies of these keys too.
    const isDeleted = ofAncestor.length === 0 && !isRetained(claim.producer) && spans(shown, claim.range);
    return !isDeleted && !includes(ofAncestor, claim);
  });
  return own.length + inherited.length === 0 ? undefined : { own, inherited };
}

/** How a segment heals the loss of its own copies. */
export interface Rewind {
  readonly progress: Progress;
  /** The destination still has all copies up to this watermark. */
  readonly kept: SourcePosition | undefined;
  /** The last copy that it has lost. */
  readonly lastLost: SourcePosition | undefined;
}

/** Moves the cursor back only as far as the lost ranges need, so that healing does not read a whole old segment. */
export function rewind(progress: Progress, lost: readonly Claim[], shown: readonly Claim[]): Rewind {
  const kept = commonPosition(shown, rangesOf(lost));
  const cursor = earliest(progress.cursor, kept && cursorAt(kept));
  return { progress: { ...progress, cursor, evidence: shown }, kept, lastLost: highestOf(lost) };
}

/** The facts about a source segment that show whether it can heal a loss. */
export interface Retention {
  /** The first batch that the segment has now. */
  readonly oldest: SourcePosition | undefined;
  /** The first batch that it has ever sent, if that is known. */
  readonly first: SourcePosition | undefined;
  readonly pauses: Pauses;
}

/** Says whether the source has deleted batches whose copies are lost. Positions may have gaps, so that is not always known. */
export function harmOf(
  lost: readonly Claim[],
  shown: readonly Claim[],
  { oldest, first, pauses }: Retention,
): 'none' | 'possible' | 'certain' {
  const isDeleted = (position: SourcePosition): boolean => oldest === undefined || isAfter(oldest, batchOf(position));
  const harms = lost.map(({ range, upTo }) => {
    const kept = commonPosition(shown, [range]);
    const firstLost = pauses.copyAfter(range, kept);
    if (isDeleted(firstLost ?? upTo)) return 'certain';
    return isDeleted(firstLost ?? kept ?? first ?? upTo) ? 'possible' : 'none';
  });
  if (harms.includes('certain')) return 'certain';
  return harms.includes('possible') ? 'possible' : 'none';
}
