import { firstEntries } from '../../core/replication/index.js';
import type { EntrySource } from '../../ports/index.js';
import type { MemoryTopicStore } from './store.js';

/** Returns the name of the subscription for replication to a remote cluster, following Pulsar's naming convention. */
export function replicationSubscription(remoteCluster: string): string {
  return `pulsar.repl.${remoteCluster}`;
}

/** The topic as the source of replication to one remote. Creates the subscription, or continues an existing one. */
export function memorySource(store: MemoryTopicStore, remoteCluster: string): EntrySource {
  const name = replicationSubscription(remoteCluster);
  store.subscribe(name, 'replication');
  return {
    cluster: store.cluster,
    identity: async () => store.identity,
    layouts: (signal) => store.watch(signal),
    lastPosition: async (segmentId) => store.log(segmentId).last,
    acknowledged: async (segmentId) => store.log(segmentId).acknowledged(name),
    holds: async (segmentId, evidence) => store.log(segmentId).holds(evidence),
    deletedUpTo: async (segmentId) => store.log(segmentId).lastDeleted,
    backlog: async (segmentId) => {
      const log = store.log(segmentId);
      return log.end - Math.max(log.start, log.place(name));
    },
    read: async (segmentId, after, { signal, reportsGaps, ...limits }) => {
      const log = store.log(segmentId);
      signal.throwIfAborted();
      const next = () => Math.max(log.placeAfter(after), log.start);
      const hasGap = () => reportsGaps === true && log.placeAfter(after) < log.deletedEnd;
      while (log.end <= next() && !log.sealed && !hasGap() && !log.isUndone) await log.changed.changed(signal);
      if (log.isUndone) throw new Error('the topic was restored');
      const [from, upTo] = [next(), log.lastDeleted];
      if (hasGap() && upTo !== undefined) return { entries: [], ended: false, gap: { upTo, held: 'entries' } };
      const entries = firstEntries(log.slice(from, from + Math.max(1, limits.maxEntries)), limits);
      return { entries, ended: log.sealed && from + entries.length >= log.end };
    },
    acknowledge: async (segmentId, position, evidence) => {
      // Ignore a late acknowledgement if the segment or the subscription was removed in the meantime.
      const log = store.logs.get(segmentId);
      if (evidence && log?.holds(evidence) === false) throw new Error('the topic was restored');
      if (store.subscriptions.has(name)) log?.acknowledge(name, log.placeAfter(position));
    },
    release: async () => store.unsubscribe(name),
  };
}
