/** Finds cursors from before a step back of their source. They would say that entries have arrived which were never sent. */
import { hasReached, isSameEntry, type SourcePosition } from '../../core/entry/index.js';
import { type Evidence, entryChecksum, recordOf } from '../../core/replication/index.js';
import { allEnded, deferred, withSignals } from '../../platform/index.js';
import type { CursorRecord, StoredEntry, SubscriptionCluster } from '../../ports/index.js';
import { positionBefore } from '../segment/rebuilt-source.js';

/** Loads the cursors of the replication between two clusters, from the one that stores them. */
export function cursorsOf(
  from: SubscriptionCluster,
  to: SubscriptionCluster,
): Promise<ReadonlyMap<number, CursorRecord>> {
  return from.cursorsTo?.(to.cluster) ?? to.cursorsFrom(from.cluster);
}

/** Returns a segment of `from` that lacks the entry which the replicator has read last, or that is no longer sealed. */
export async function staleSegment(
  from: SubscriptionCluster,
  to: SubscriptionCluster,
  signal: AbortSignal,
): Promise<number | undefined> {
  // The cursors are loaded first, because they could otherwise pass the ends.
  const records = await cursorsOf(from, to);
  if ([...records.values()].every(({ lastRead, drained }) => lastRead === undefined && !drained)) return undefined;
  const [layout, ends] = [await from.layout(), await from.ends()];
  const checks = Array.from(layout?.segments.values() ?? [], async (segment) => {
    const { segmentId } = segment;
    const [{ lastRead, drained = false } = {}, end] = [recordOf(segment, records), ends.get(segmentId)];
    if (drained && segment.state === 'active') return [segmentId];
    if (lastRead === undefined || end === undefined) return [];
    return (await hasForgotten(from, segmentId, lastRead, end, signal)) ? [segmentId] : [];
  });
  return (await allEnded(checks)).flat()[0];
}

/** True if a segment ends before an entry that it has had, has another one at its position, or is known to lack it. */
export async function hasForgotten(
  from: SubscriptionCluster,
  segmentId: number,
  { position, checksum }: Evidence,
  end: SourcePosition,
  signal: AbortSignal,
): Promise<boolean> {
  if (!hasReached(end, position)) return true;
  if (checksum === undefined) return false;
  const first = deferred<StoredEntry>();
  const reader = await from.read(segmentId, positionBefore(position), first.resolve);
  try {
    const entry = await withSignals([signal], (reading) =>
      Promise.race([first.promise, reader.reach(end, reading).then(() => undefined)]),
    );
    if (entry !== undefined && isSameEntry(entry.position, position)) return entryChecksum(entry.bytes) !== checksum;
    // The read leaves out markers, so only the cluster knows whether the entry is hidden, deleted or forgotten.
    return (await from.holds?.(segmentId, { position, checksum })) === false;
  } finally {
    await reader.close();
  }
}
