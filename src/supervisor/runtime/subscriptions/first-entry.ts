import type { SourcePosition } from '../../../modules/entry/index.js';
import { withSignals } from '../../../platform/index.js';
import type { StoredEntry, SubscriptionCluster } from '../../ports/index.js';

/** Reads a segment after a position, at least up to `end`, and returns the first entry that is wanted. */
export async function firstEntryOn(
  cluster: SubscriptionCluster,
  { segmentId, after, end }: { segmentId: number; after: SourcePosition | undefined; end: SourcePosition },
  signal: AbortSignal,
  isWanted: (entry: StoredEntry) => boolean = () => true,
): Promise<StoredEntry | undefined> {
  const found = Promise.withResolvers<StoredEntry>();
  const reader = await cluster.read(segmentId, after, (entry) => void (isWanted(entry) && found.resolve(entry)));
  const read = (reading: AbortSignal) =>
    Promise.race([found.promise, reader.reach(end, reading).then(() => undefined)]);
  return withSignals([signal], read).finally(() => reader.close());
}
