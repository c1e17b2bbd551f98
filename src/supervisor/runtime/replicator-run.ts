/**
 * Connects a replicator to the topic creator that started it. The replicator asks the creator for permission before it opens a
 * producer, because opening a producer can make the broker auto-create a missing topic, and clients cannot disable that.
 */

import type { ReplicationScope } from '../core/topic-creation/index.js';
import type { RemoteTopic } from '../ports/index.js';

/** Whether a replicator may open a producer now. Opening one can make a broker create a missing topic. */
export type ProducerPermit = { readonly type: 'granted' } | { readonly type: 'refused'; readonly reason: string };

/** Passed by a topic creator to each replicator that it starts: the partitions to replicate, and callbacks to the creator. */
export interface ReplicatorRun {
  readonly scope: ReplicationScope;
  /**
   * Asks the topic creator for permission to open a remote producer, for one partition or, without an index, for the whole topic.
   * The creator looks up the topic on both clusters. Call this before every open, including reconnects. Never rejects.
   */
  permit(partition?: number): Promise<ProducerPermit>;
  /** Reports that the remote topic is gone. The topic creator stops the replicator and waits for the topic. */
  lost(): void;
}

/**
 * Wraps a remote topic, so that it asks the topic creator for a permit before it opens a producer. For a partitioned topic,
 * `remote` is one partition and `partition` its index.
 */
export function permittedRemote(remote: RemoteTopic, run: ReplicatorRun, partition?: number): RemoteTopic {
  const { cluster, supports, pin } = remote;
  return {
    cluster,
    get maxEntryBytes() {
      return remote.maxEntryBytes;
    },
    get entryLimitName() {
      return remote.entryLimitName;
    },
    supports,
    numbersSchemas: remote.numbersSchemas,
    ...(remote.holds && { holds: remote.holds.bind(remote) }),
    ...(pin === undefined ? {} : { pin }),
    identity: async () => remote.identity?.(),
    layouts: (signal) => remote.layouts(signal),
    watermark: (source, segmentId) => remote.watermark(source, segmentId),
    readBack: (segmentId, range, signal) => remote.readBack(segmentId, range, signal),
    open: async (source, segmentId, onResult) => {
      const permit = await run.permit(partition);
      if (permit.type === 'refused') return { type: 'unavailable', reason: permit.reason };
      return remote.open(source, segmentId, onResult);
    },
  };
}
