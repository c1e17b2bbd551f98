/** Keeps a store that does not mark its copies from sending each message back and forth for ever. */
import type { SourcePosition } from '../../modules/entry/index.js';
import { IsthmusError } from '../../modules/errors.js';
import type { TopicWrites } from '../store.js';

const ONE_BATCH = { maxBatches: 1, maxBytes: 1 };

/** Appends, and throws if the first copy comes back as a batch of a local producer. It never reads a whole segment to find that copy. */
export async function appendAndCheck<Data>(
  topic: TopicWrites<Data>,
  segmentId: number,
  batches: readonly Data[],
  origin: string,
): Promise<void> {
  const firstAfter = async (after: SourcePosition | undefined) =>
    (await topic.read(segmentId, after, ONE_BATCH)).batches[0];
  const last = (await topic.lastPosition?.(segmentId)) ?? undefined;
  const isAtEnd = (await firstAfter(last)) === undefined;
  await topic.append(segmentId, batches, origin);
  if (isAtEnd && (await firstAfter(last))?.isCopy === false) {
    const rule = 'must be true, or the clusters would send it back and forth for ever';
    throw new IsthmusError('invalidState', `read returns isCopy: false for a batch from append: ${rule}`);
  }
}
