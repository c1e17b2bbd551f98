import { formatSourcePosition, isAfter, later, type SourcePosition } from '../../modules/entry/index.js';
import { checkList, checkObject, refuseArgument } from '../../modules/errors.js';
import type { ReadLimit, TopicReads } from '../store.js';

const LIMIT: ReadLimit = { maxBatches: 1_000, maxBytes: 4 * 2 ** 20 };

/** The position of the last batch that a segment has had. Without `lastPosition` in the store, this reads the whole segment. */
export async function lastPositionOf<Data>(
  topic: TopicReads<Data>,
  segmentId: number,
): Promise<SourcePosition | undefined> {
  if (topic.lastPosition !== undefined) return (await topic.lastPosition(segmentId)) ?? undefined;
  let last: SourcePosition | undefined;
  for (;;) {
    const result = await topic.read(segmentId, last, LIMIT);
    checkObject('the result of read', result);
    checkList('`batches` in the result of read', result.batches);
    const position = result.batches.at(-1)?.position;
    if (position === undefined) return later(last, result.deletedUpTo ?? undefined);
    if (last !== undefined && !isAfter(position, last)) {
      refuseArgument('the last position of a read', position, `after ${formatSourcePosition(last)}`);
    }
    last = position;
  }
}
