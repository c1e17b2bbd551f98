/** A topic in memory as one side of a comparison. */
import type { AuditedTopic, AuditStore } from '../../ports/index.js';
import type { MemoryTopicStore } from './store.js';

const PAGE_ENTRIES = 100;

export function memoryAudited(store: MemoryTopicStore): AuditedTopic {
  return {
    cluster: store.cluster,
    layout: async () => store.layout,
    end: async ({ segmentId }) => store.log(segmentId).last,
    deletedUpTo: async ({ segmentId }) => store.log(segmentId).lastDeleted,
    async *read({ segmentId }, { after, through }) {
      const log = store.log(segmentId);
      const to = through === 'end' ? log.end : Math.min(log.end, log.placeAfter(through));
      for (let place = Math.max(log.placeAfter(after), log.start); place < to; place += PAGE_ENTRIES) {
        yield store.log(segmentId).slice(place, Math.min(to, place + PAGE_ENTRIES));
      }
    },
  };
}

export function memoryAuditStore({ audits }: MemoryTopicStore, remoteCluster: string): AuditStore {
  return {
    async load() {
      const text = audits.get(remoteCluster);
      return text === undefined ? undefined : JSON.parse(text);
    },
    async save(progress) {
      if (progress === undefined) audits.delete(remoteCluster);
      else audits.set(remoteCluster, JSON.stringify(progress));
    },
  };
}
