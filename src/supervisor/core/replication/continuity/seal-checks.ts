/**
 * If neither floors nor restored cursors can show a restore, only a remote segment itself shows its last copy. So the replicator must
 * look between the seal and the pruning. Otherwise it cannot tell whether the copies exist.
 */
import type { Layout } from '../../../../modules/layout/index.js';
import { createdAtMsOf, segmentFact } from '../../../../modules/layout/index.js';
import type { SealCheck } from '../cursor/cursor-record.js';
import type { FactsFor } from './decision.js';
import { hasPrunedFirst } from './heirs.js';

type Segments = Pick<Layout, 'segments'>;

/** The check that vouches for these segments, which are sealed or gone in the layout. Undefined if there are none. */
export function sealCheckOf({ segments }: Segments, sealed: readonly number[]): SealCheck | undefined {
  const newest = segments.get(Math.max(...segments.keys()));
  if (newest === undefined || sealed.length === 0) return undefined;
  const ids = [...new Set(sealed)].sort((a, b) => a - b);
  return { segmentId: newest.segmentId, createdAtMs: createdAtMsOf(newest), sealed: ids };
}

/** True if a check has covered the segment. It holds while its newest segment exists, because a backup from before a seal lacks that. */
export function isChecked(layout: Segments, checks: readonly (SealCheck | undefined)[], segmentId: number): boolean {
  return checks.some(
    (one) => one?.sealed.includes(segmentId) && segmentFact(layout, one.segmentId, one.createdAtMs) === 'same',
  );
}

/** True if the segment of a copy is gone, and a restore before its pruning would look the same. */
export function isUnproved(layout: Segments, { segment, entry }: FactsFor<'position'>): boolean {
  return entry === 'none' && (segment === 'pruned' || (segment === 'replaced' && hasPrunedFirst(layout)));
}
