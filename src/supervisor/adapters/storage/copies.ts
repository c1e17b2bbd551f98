/** Stores the entries that other clusters send, together with the dedup window of their segment. */
import type { CopyStore } from '../../ports/index.js';
import type { TopicStore } from './topic-store.js';
import { withWindow } from './window-size.js';

export function copyStore(topic: TopicStore): CopyStore {
  const { keys, records } = topic;
  const update: CopyStore['update'] = (segmentId, decide) =>
    records.update([keys.segment(segmentId)], (transaction) => {
      const segment = transaction.get(keys.segment(segmentId));
      if (segment === undefined || segment.sealed) return 'sealed';
      const { entries, window } = decide(segment.window);
      topic.append(transaction, segmentId, withWindow(segment, window, records), entries);
      return 'stored';
    });
  return {
    maxEntryBytes: topic.settings.maxEntryBytes,
    writeLimits: records.limits.write,
    layouts: (signal) => topic.layouts(signal),
    segment: async (segmentId) => {
      const segment = await records.get(keys.segment(segmentId));
      // Reject if the whole topic is missing. The sender would otherwise take the segment for a pruned one.
      if (segment === undefined) await topic.state();
      return segment && { sealed: segment.sealed, window: segment.window };
    },
    update,
  };
}
