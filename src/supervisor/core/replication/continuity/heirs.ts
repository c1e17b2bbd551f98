/** A pruned remote segment is no proof that it had its copies: it may have been restored first. The windows of its heirs show that. */
import type { DedupFloor } from '../../../../modules/dedup-keys/index.js';
import { hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Layout } from '../../../../modules/layout/index.js';
import { coverTogether, equalRanges, FULL_RANGE, type HashRange } from '../../../../modules/ring/index.js';
import type { RemoteSupport } from '../remote-values.js';

/** An active remote segment that has keys of a sealed or pruned one, with what its window knows of one source segment. */
export interface Heir {
  readonly range: HashRange;
  readonly watermark?: SourcePosition | undefined;
  /** Undefined if the remote keeps no floors. */
  readonly floors?: readonly DedupFloor[] | undefined;
}

/**
 * What the heirs have inherited of the last copy in a segment with this range:
 * - `watermarks`: each has reached the copy, so they can be asked in its place from now on;
 * - `floors`: the copy exists, but only floors show that;
 * - `less`: the segment lacked the copy when it was sealed;
 * - `unknown`: a merge can explain the lower watermark, because the remote keeps no floors.
 */
export type InheritedBy = 'watermarks' | 'floors' | 'less' | 'unknown';

export function inheritanceOf(range: HashRange, position: SourcePosition, heirs: readonly Heir[]): InheritedBy {
  const behind = heirs.filter(({ watermark }) => !hasReached(watermark, position));
  if (behind.length === 0) return 'watermarks';
  const lacking = behind.filter((heir) => {
    const floors = (heir.floors ?? []).filter(({ watermark }) => hasReached(watermark, position));
    const shared = { start: Math.max(range.start, heir.range.start), end: Math.min(range.end, heir.range.end) };
    return !coverTogether(
      floors.map((floor) => floor.range),
      shared,
    );
  });
  if (lacking.length === 0) return 'floors';
  // If the segment had all keys, each parent of a later merge descends from it.
  return equalRanges(range, FULL_RANGE) || lacking.some(({ floors }) => floors !== undefined) ? 'less' : 'unknown';
}

/**
 * True if a remote with dedup windows has pruned all its first segments. If it then shares no segment with an earlier layout, it can
 * be a restored topic as well as a new one. The safe choice is a restore, because the missing copies are then sent again.
 */
export function mayBeRestored(layout: Pick<Layout, 'segments'>, { dedup }: RemoteSupport): boolean {
  return dedup === 'window' && hasPrunedFirst(layout);
}

/** True if the topic has none of the segments with which it was created. */
export function hasPrunedFirst({ segments }: Pick<Layout, 'segments'>): boolean {
  return [...segments.values()].every(({ createdAtEpoch }) => createdAtEpoch > 0);
}
