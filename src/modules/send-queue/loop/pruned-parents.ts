/** Reports the segments that the source has pruned before they were drained. Their descendants find that out when they open. */
import type { SourcePosition } from '../../entry/index.js';
import { formatRange, type HashRange, overlaps } from '../../ring/index.js';
import { keysWithout, textOf } from './evidence.js';
import type { Run } from './run.js';
import type { SourceSegment } from './source-segment.js';
import type { View } from './view.js';

const ADVICE =
  'Compare the clusters, and produce the missing messages again. Prune a segment only when isDrained is true';

/** A segment that this loop had not drained when it left the layout. A second loop can have drained it. */
export interface PrunedSegment {
  readonly segmentId: number;
  /** The keys for which no descendant has opened yet. */
  readonly range: HashRange;
  readonly cursor: SourcePosition | undefined;
}

/** Call it when all parents in the layout are drained. Afterwards, the segment has taken over all its keys. */
export async function giveUpPrunedParents<Data, Message>(
  source: SourceSegment<Data, Message>,
  run: Run,
  { view, pruned }: { readonly view: View; readonly pruned: () => readonly PrunedSegment[] },
): Promise<void> {
  const { segment, producer, progress } = source;
  const orphanedKeys = (): HashRange[] => {
    return segment.createdAtEpoch === 0 ? [] : keysWithout(segment.range, progress.current.takenOver);
  };
  if (orphanedKeys().length > 0) await progress.refresh(run);
  if (run.isOver) return;
  const known = pruned();
  const orphaned = orphanedKeys();
  if (orphaned.length === 0) return;

  // A loop sends a copy of this segment only after its ancestors.
  if (view.evidenceOf(producer, segment.range).length === 0) {
    for (const keys of orphaned) report(run, keys, known);
  }
  progress.update({ takenOver: [segment.range] });
}

function report(run: Run, keys: HashRange, pruned: readonly PrunedSegment[]): void {
  const harm = `Messages for the keys ${formatRange(keys)} can be missing`;
  const known = pruned.filter(({ range }) => overlaps(range, keys));
  for (const { segmentId, cursor } of known) {
    const after = textOf(cursor);
    const rest = after === undefined ? 'any batch' : `the batches after ${after}`;
    const problem = `the source has pruned this segment before the destination had confirmed ${rest}`;
    run.job(segmentId).report('trimmed', `${problem}. ${harm}. ${ADVICE}`, { after });
  }
  const ranges = known.map(({ range }) => range);
  if (keysWithout(keys, ranges).length === 0) return;
  const problem = 'the source has pruned an ancestor of this segment that is not known to be drained';
  run.report('trimmed', `${problem}. ${harm}, as they are on a destination that was added later. ${ADVICE}`);
}
