/**
 * Removes leftover segments of a deleted scalable topic, which a new topic with the same name would reuse. If a topic is deleted
 * without `force=true`, Pulsar 5.0.1 keeps the segments that have connected clients, with their messages. If such a segment is
 * terminated, the new topic cannot write to it.
 */

import { isLegacy, type Layout } from '../../../modules/layout/index.js';
import { systemClock } from '../../../platform/index.js';
import type { AdminReply, PulsarAdmin } from './admin.js';
import { segmentSuffix } from './paths.js';

/**
 * Deletes the leftover segments after a scalable topic was deleted and recreated. Segments that the new topic uses are kept. To
 * avoid a race with the new topic, it first terminates the leftovers, then checks the new layout again, and only then deletes
 * them. `topic` is `tenant/namespace/name`, with or without `topic://`.
 */
export async function deleteOldSegments(admin: PulsarAdmin, topic: string, deleted: Layout): AdminReply<void> {
  let rest = [...deleted.segments.values()].filter((segment) => !isLegacy(segment));
  const withoutUsed = async () => {
    const layout = await admin.scalableLayout(topic);
    if (layout.type !== 'ok') return layout;
    const used = new Set(Array.from(layout.value.segments.values(), segmentSuffix));
    rest = rest.filter((segment) => !used.has(segmentSuffix(segment)));
    return layout;
  };
  const before = await withoutUsed();
  if (before.type !== 'ok') return before;
  for (const segment of rest) {
    const terminated = await admin.terminateSegment(topic, segment);
    if (terminated.type !== 'ok' && terminated.type !== 'notFound') return terminated;
  }
  const after = await withoutUsed();
  if (after.type !== 'ok') return after;
  for (const segment of rest) {
    const gone = await admin.deleteSegment(topic, segment);
    if (gone.type !== 'ok' && gone.type !== 'notFound') return gone;
  }
  return { type: 'ok', value: undefined };
}

/**
 * Grace period before isthmus replaces a terminated segment, in milliseconds. A layout change in progress may have terminated the
 * segment, and needs time to create the replacement.
 */
const LAYOUT_CHANGE_MS = 500;

/**
 * Replaces each active segment that is unwritable because its Pulsar topic is terminated, and returns their ids. It forces the
 * replacement by doubling the segment's bucket count, because brokers refuse a request for the same count. Waiting clients
 * continue on the new segment. Only one process may call this at a time, as for all layout changes.
 */
export async function replaceTerminated(admin: PulsarAdmin, topic: string): AdminReply<readonly number[]> {
  const replaced: number[] = [];
  const seen = new Set<number>();
  for (;;) {
    const terminated = await admin.terminatedSegments(topic);
    if (terminated.type !== 'ok') return terminated;
    if (terminated.value.length === 0) return { type: 'ok', value: replaced };
    // Replication waits for this call, so it must end even if a broker keeps reporting a segment that is not active.
    const stuck = terminated.value.find((segmentId) => seen.has(segmentId));
    if (stuck !== undefined) return { type: 'unavailable', reason: `segment ${stuck} is still reported as terminated` };
    for (const segmentId of terminated.value) seen.add(segmentId);
    await systemClock.sleep(LAYOUT_CHANGE_MS, new AbortController().signal);
    const layout = await admin.scalableLayout(topic);
    if (layout.type !== 'ok') return layout;
    for (const { segmentId, entryBucketSplits } of layout.value.active) {
      if (!terminated.value.includes(segmentId)) continue;
      const done = await admin.rebucket(topic, segmentId, 2 * (entryBucketSplits.length + 1));
      if (done.type !== 'ok') return done;
      replaced.push(segmentId);
    }
  }
}
