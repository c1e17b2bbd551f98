/** Deletes old batches from the start of each segment, if no reader needs them any more. */
import { comparePositions } from 'isthmus/dedup-keys';
import type { SourcePosition, TopicReplication } from 'isthmus/send-queue';
import { countAcknowledged } from './clients.js';
import type { Topic } from './topic.js';

/** For each segment and call. It keeps the transaction short. */
const MAX_BATCHES = 1_000;

/** Keeps each batch from the time `keepFromMs` on. `replications` must have a loop for each destination, also if it is down. */
export function deleteOldBatches(
  topic: Topic,
  replications: readonly TopicReplication[],
  keepFromMs: number,
): Promise<void> {
  return topic.transaction(async (writer) => {
    for (const segmentId of (await writer.layout()).segments.keys()) {
      // 1. The consumer must have acknowledged a batch.
      const first = await writer.firstIndex(segmentId);
      const limit = Math.min(await countAcknowledged(writer, segmentId), first + MAX_BATCHES);

      // 2. The batch must be old, and each loop must allow it. The ledger id of a position is the time of its write.
      const allowed = replications.map((replication) => replication.deletableUpTo(segmentId));
      let end = first;
      for (; end < limit; end++) {
        const { position } = await writer.batch(segmentId, end);
        if (position.ledgerId >= keepFromMs || !allowed.every((upTo) => includes(upTo, position))) break;
      }
      await writer.deleteBefore(segmentId, end);
    }
  });
}

function includes(upTo: SourcePosition | undefined, position: SourcePosition): boolean {
  return upTo !== undefined && comparePositions(position, upTo) <= 0;
}
