/** Makes the progress of a segment true again after the destination has lost copies, and reports what has happened. */
import { formatSourcePosition, type SourcePosition } from '../../entry/index.js';
import { formatRange } from '../../ring/index.js';
import { batchOf, type Claim, type InheritedClaim } from './evidence.js';
import { harmOf, rewind } from './losses.js';
import { readBatches } from './reads.js';
import type { Run } from './run.js';
import type { Shared } from './shared.js';
import type { SourceSegment } from './source-segment.js';
import type { View } from './view.js';

const RESTORED = 'its store was restored or has failed over';
const ADVICE =
  'Compare the clusters, and produce the missing messages again. Keep batches for longer than a backup or a replica can lag';

/** Moves the cursor back to what the destination still has. */
export async function healOwnCopies<Data, Message>(
  shared: Shared<Data, Message>,
  source: SourceSegment<Data, Message>,
  run: Run,
  { view, lost }: { readonly view: View; readonly lost: readonly Claim[] },
): Promise<void> {
  const { segment, producer } = source;
  const [oldest] = await readBatches(shared, run, { segment, after: undefined, maxBatches: 1 });
  if (run.isOver) return;
  const shown = view.evidenceOf(producer, segment.range);
  const { progress, kept, lastLost } = rewind(source.progress.current, lost, shown);
  const span = { after: textOf(kept), upTo: textOf(lastLost) };
  const copies = `the copies ${span.after === undefined ? '' : `after ${span.after} `}up to ${span.upTo}`;
  run.report('restored', `the destination has lost ${copies}: ${RESTORED}. They are sent again`, span);

  const harm = harmOf(lost, shown, { oldest: oldest?.position, first: progress.first, pauses: source.pauses });
  if (harm !== 'none') {
    const rest = oldest === undefined ? 'any batch' : `the batches before ${textOf(oldest.position)}`;
    const problem = `the destination has lost ${copies}, and the source no longer has ${rest}`;
    run.report(
      'trimmed',
      `${problem}. Some messages ${harm === 'certain' ? 'are' : 'can be'} missing. ${ADVICE}`,
      span,
    );
  }
  source.progress.update(progress);
}

/** Reports the lost copies of pruned ancestors, and then expects only what the destination still has of them. */
export function giveUpAncestors<Data, Message>(
  source: SourceSegment<Data, Message>,
  run: Run,
  { view, lost }: { readonly view: View; readonly lost: readonly InheritedClaim[] },
): void {
  const kept: InheritedClaim[] = [];
  for (const { producer, range, upTo } of lost) {
    const copies = `copies of ${producer} up to ${textOf(upTo)}, for the keys ${formatRange(range)}`;
    const problem = `the destination has lost ${copies}: ${RESTORED}. The source has pruned that segment, and perhaps earlier ones`;
    run.report('trimmed', `${problem}. ${ADVICE}`);
    kept.push(...view.evidenceOf(producer, range).map((claim) => ({ ...claim, producer })));
  }
  const intact = source.progress.current.inherited.filter((claim) => !lost.includes(claim));
  source.progress.update({ inherited: [...intact, ...kept] });
}

function textOf(position: SourcePosition | undefined): string | undefined {
  return position && formatSourcePosition(batchOf(position));
}
