/** Compares two layouts of the source. */
import { IsthmusError, show } from '../../errors.js';
import type { Layout, Segment } from '../../layout/index.js';
import { checkLayout } from '../receiver/checks.js';

export function checkedLayout(layout: Layout): Layout {
  checkLayout('its result', layout);
  for (const { segmentId, parentIds } of layout.segments.values()) {
    if (parentIds.every((parentId) => parentId < segmentId)) continue;
    const rule = 'a parent must have a lower id than its child';
    throw new IsthmusError('invalidLayout', `segment ${segmentId} has the parents ${show(parentIds)}: ${rule}`);
  }
  return layout;
}

/** Says how the layout shows a restore, or returns undefined if splits, merges and pruning explain it. */
export function describeRestore(before: ReadonlyMap<number, Segment>, after: Layout): string | undefined {
  let highestId = -1;
  for (const segmentId of before.keys()) highestId = Math.max(highestId, segmentId);
  for (const [segmentId, segment] of after.segments) {
    const known = before.get(segmentId);
    if (known === undefined) {
      if (segmentId < highestId) return `the pruned segment ${segmentId} is back`;
      continue;
    }
    if (segment.createdAtMs !== known.createdAtMs) return `the id ${segmentId} belongs to another segment now`;
    // The segment may have been sealed again since, with other batches.
    const isSameSeal = segment.state === 'sealed' && segment.sealedAtMs === known.sealedAtMs;
    if (known.state === 'sealed' && !isSameSeal) return `the seal of segment ${segmentId} is undone`;
  }
  return undefined;
}
