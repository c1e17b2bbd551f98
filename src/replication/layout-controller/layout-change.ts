/**
 * Changes a layout where isthmus itself creates and seals the segments: seals the old segments, stores the layout, then creates
 * the new segments. If several controllers do this at the same time, only one can store its layout, so a segment id never stands
 * for two ranges. Each step may be repeated, so the next controller can complete a change that a crash has interrupted.
 */
import { type Layout, rolloverSegments } from '../../modules/layout/index.js';
import type { AtomicSegmentHost, CommitResult, LayoutStore } from './ports/index.js';

/** Seals the segments that `layout` replaces, stores it, and creates its new segments. */
export async function commitLayout(
  store: LayoutStore,
  host: AtomicSegmentHost,
  expectedEpoch: number,
  layout: Layout,
): Promise<CommitResult> {
  // Sealing is irreversible. Check the epoch first, so that a controller whose layout is outdated seals nothing.
  const before = await store.load();
  if (before.epoch !== expectedEpoch) return { type: 'conflict' };
  const sealed = before.active.filter(({ segmentId }) => layout.segments.get(segmentId)?.state === 'sealed');
  // An earlier controller may have stored the current layout, but crashed before it created the segments. So create them first.
  await host.create(sealed);
  await host.seal(sealed.map(({ segmentId }) => segmentId));
  const result = await store.commit(expectedEpoch, layout);
  if (result.type !== 'committed') return result;
  await host.create([...layout.segments.values()].filter(({ segmentId }) => !before.segments.has(segmentId)));
  return result;
}

/**
 * Repairs a layout change that a crash has interrupted, and returns the stored layout. Creates missing segments. If a segment is
 * sealed on the host but still active in the layout, replaces it with a new segment of the same range.
 */
export async function healSegments(store: LayoutStore, host: AtomicSegmentHost, nowMs: number): Promise<Layout> {
  for (;;) {
    const layout = await store.load();
    const hosted = new Map((await host.list()).map(({ segmentId, sealed }) => [segmentId, sealed]));
    const missing = [...layout.segments.values()].filter(({ segmentId }) => !hosted.has(segmentId));
    if (missing.length > 0) await host.create(missing);
    const stopped = layout.active.filter(({ segmentId }) => hosted.get(segmentId) === true);
    if (stopped.length === 0) return layout;
    const segmentIds = stopped.map(({ segmentId }) => segmentId);
    const healed = rolloverSegments(layout, segmentIds, { nowMs });
    const result = await commitLayout(store, host, layout.epoch, healed);
    if (result.type === 'committed') return healed;
    if (result.type === 'failed') throw new Error(`the layout could not be healed: ${result.reason}`);
  }
}
