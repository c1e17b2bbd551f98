/** Stores how far an in-memory topic was replicated to one remote. The records survive a restart of the replicator. */
import { laterSession } from '../../core/replication/index.js';
import { getOrCreate } from '../../platform/index.js';
import type { CursorStore } from '../../ports/index.js';
import type { TopicStore } from './store.js';

export function memoryCursors(store: TopicStore, remoteCluster: string): CursorStore {
  const records = getOrCreate(store.cursors, remoteCluster, () => new Map());
  return {
    isOnRemote: remoteCluster === store.cluster,
    load: async () => new Map(records),
    write: async (changes) => {
      const session = laterSession(records, changes);
      if (session !== undefined) return { type: 'fenced', session };
      for (const [segmentId, record] of changes) {
        if (record === undefined) records.delete(segmentId);
        // Copy the record, because the caller may change it later.
        else records.set(segmentId, structuredClone(record));
      }
      return { type: 'written' };
    },
  };
}
