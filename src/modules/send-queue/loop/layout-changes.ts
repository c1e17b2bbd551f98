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
  for (const [segmentId, known] of before) {
    const segment = after.segments.get(segmentId);
    if (segment === undefined) continue;
    if (segment.createdAtMs !== known.createdAtMs) return `the id ${segmentId} belongs to another segment now`;
    // The segment may have been sealed again since, with other batches.
    const isSameSeal = segment.state === 'sealed' && segment.sealedAtMs === known.sealedAtMs;
    if (known.state === 'sealed' && !isSameSeal) return `the seal of segment ${segmentId} is undone`;
    const parentId = segment.parentIds.find((id) => after.segments.has(id) && !before.has(id));
    if (parentId !== undefined) return `the pruned segment ${parentId} is back`;
  }
  return undefined;
}
