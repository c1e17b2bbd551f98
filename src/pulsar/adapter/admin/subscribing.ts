/**
 * Keeps a subscription from being created at the start of a terminated segment without entries. Once a broker of 5.0.1 has loaded
 * such a segment again, it fails to create the cursor, and then answers no request for that subscription until the next unload.
 *
 * On a sealed segment, the subscription starts at the end instead. On an active one it must wait, because writes in flight can
 * still be stored there.
 */
import { layoutIn, partitionIn } from './statistics.js';
import type { AdminFailure, AdminResult } from './types.js';

/** Reads the JSON at `suffix` below one scalable topic. */
export type ReadBelow = (suffix: string) => Promise<AdminResult<unknown>>;

/** True if a segment is terminated, has no entries, and lacks the subscription. False if its Pulsar topic is missing. */
export async function wouldBlock(
  read: ReadBelow,
  segmentId: number,
  subscription: string | undefined,
): Promise<AdminResult<boolean>> {
  const stats = await read(`/segments/${segmentId}/stats`);
  if (stats.type === 'notFound') return { type: 'ok', value: false };
  if (stats.type !== 'ok') return { ...stats, reason: `the statistics of segment ${segmentId}: ${stats.reason}` };
  const { terminated, storageSize, subscriptions } = partitionIn(stats.value);
  const isThere = subscription !== undefined && subscriptions.has(subscription);
  return { type: 'ok', value: terminated === true && storageSize === 0 && !isThere };
}

export function blockingSegment(segmentId: number): AdminFailure {
  const cause = `segment ${segmentId} is active, but terminated and empty, so a new subscription would hang there`;
  return { type: 'unavailable', reason: `${cause}. Split that segment, unless isthmus replaces it within a minute` };
}

/**
 * Returns why the admin REST must not create a subscription now; undefined if it may. That request starts the subscription at the
 * first entry of each active segment that lacks it. `stats` are the statistics of the topic.
 */
export async function subscribingObstacle(
  read: ReadBelow,
  stats: unknown,
  subscription: string,
): Promise<AdminFailure | undefined> {
  for (const [id, { state, terminated }] of layoutIn(stats).layout?.segments ?? []) {
    // The statistics of the topic say nothing about a segment that no broker serves at the moment.
    if (state !== 'ACTIVE' || terminated === false) continue;
    const blocks = await wouldBlock(read, Number(id), subscription);
    if (blocks.type !== 'ok') return blocks;
    if (blocks.value) return blockingSegment(Number(id));
  }
  return undefined;
}
