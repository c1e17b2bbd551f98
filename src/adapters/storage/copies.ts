/** Stores the entries that other clusters send, together with the dedup window of their segment. */
import type { CopyStore } from '../../ports/index.js';
import type { TopicStore } from './topic-store.js';

export function copyStore(topic: TopicStore): Required<CopyStore> {
  const { keys, records } = topic;
  const update: Required<CopyStore>['update'] = (segmentId, decide) =>
    records.update([keys.segment(segmentId)], (transaction) => {
      const segment = transaction.get(keys.segment(segmentId));
      if (segment === undefined || segment.sealed) return 'sealed';
      const { entries, window } = decide(segment.window);
      topic.append(transaction, segmentId, { ...segment, window }, entries);
      return 'stored';
    });
  return {
    maxEntryBytes: topic.settings.maxEntryBytes,
    layouts: (signal) => topic.layouts(signal),
    segment: async (segmentId) => {
      const segment = await records.get(keys.segment(segmentId));
      return segment && { sealed: segment.sealed, window: segment.window };
    },
    store: (segmentId, entries, window) => update(segmentId, () => ({ entries, window })),
    update,
  };
}
