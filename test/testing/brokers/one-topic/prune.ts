/** Deletes the sealed segments that no reader needs any more. */
import { canPrune, formatLayout, pruneSegment } from 'isthmus';
import type { TopicReplication } from 'isthmus/send-queue';
import { countAcknowledged } from './clients.js';
import type { Topic } from './topic.js';

/** `replications` must have a loop for each destination, also for a destination that is down. */
export function prune(topic: Topic, replications: readonly TopicReplication[]): Promise<void> {
  return topic.transaction(async (writer) => {
    let layout = await writer.layout();
    for (const segmentId of [...layout.segments.keys()]) {
      const segment = layout.segments.get(segmentId);
      if (segment?.state !== 'sealed') continue;
      const isConsumed = (await countAcknowledged(writer, segmentId)) === (await writer.segment(segmentId)).length;
      const areDrained = replications.map((replication) => replication.isDrained(segment));

      // `canPrune` also checks that the parents of the segment are gone.
      if (!canPrune(segment, [isConsumed, ...areDrained])) continue;
      layout = pruneSegment(layout, segmentId);
      await writer.deleteSegment(segmentId);
      await writer.write('layout', formatLayout(layout));
    }
  });
}
