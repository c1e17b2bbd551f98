/** Gives the new segments of a layout the windows of their parents, so that they recognise the copies that those have stored. */
import { DedupWindow, inheritedWindow } from '../../../modules/dedup-keys/internal.js';
import { checkInteger, checkList } from '../../../modules/errors.js';
import type { Layout } from '../../../modules/layout/index.js';
import { checkLayout, checkProducerKey } from './checks.js';
import type { StoredWindow } from './messages.js';

/**
 * Returns the windows of the segments that `after` has, and `before` lacks. Seal the parents first, so that their windows no longer
 * change, and write the result together with the new layout. Throws `invalidArgument`, and `invalidState` for a window of a later
 * version.
 *
 * @param windows - All stored windows of the segments that this change replaces. Those of other segments are ignored.
 */
export function inheritedWindows(before: Layout, after: Layout, windows: readonly StoredWindow[]): StoredWindow[] {
  checkLayout('before', before);
  checkLayout('after', after);
  checkList('windows', windows);
  const bySegment = new Map<number, Map<string, DedupWindow>>();
  for (const [i, window] of windows.entries()) {
    const segmentId = checkInteger(`windows[${i}].segmentId`, window?.segmentId);
    checkProducerKey(`windows[${i}].producer`, window.producer);
    const ofSegment = bySegment.get(segmentId) ?? new Map<string, DedupWindow>();
    bySegment.set(segmentId, ofSegment.set(window.producer, DedupWindow.restore(window.snapshot)));
  }

  // A parent has a lower id than its children, and can be new too.
  const created = [...after.segments.values()].filter(({ segmentId }) => !before.segments.has(segmentId));
  const inherited: StoredWindow[] = [];
  for (const { segmentId, parentIds } of created.sort((a, b) => a.segmentId - b.segmentId)) {
    const ofChild = new Map<string, DedupWindow>();
    for (const producer of new Set(parentIds.flatMap((parentId) => [...(bySegment.get(parentId)?.keys() ?? [])]))) {
      const window = inheritedWindow(parentIds, after, (parentId) => bySegment.get(parentId)?.get(producer));
      ofChild.set(producer, window);
      inherited.push({ segmentId, producer, snapshot: window.snapshot(producer) });
    }
    bySegment.set(segmentId, ofChild);
  }
  return inherited;
}
