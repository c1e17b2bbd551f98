/** Compares the progress of a segment with a view of the destination. */
import { earliest, type SourcePosition } from '../../entry/index.js';
import type { DescribedSource } from '../receiver/messages.js';
import {
  type Claim,
  commonPosition,
  cursorAt,
  highestOf,
  type InheritedClaim,
  includes,
  rangesOf,
  spans,
} from './evidence.js';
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
