/** One topic of a broker: what applications call, and the ports for replication. */

import type { Codecs } from '../../../modules/entry/index.js';
import { type Layout, splitSegment } from '../../../modules/layout/index.js';
import { timeOfDay } from '../../../platform/index.js';
import type {
  AtomicSegmentHost,
  AuditedTopic,
  AuditPorts,
  CopyStore,
  CursorStore,
  EntrySource,
  LayoutStore,
  RemoteTopic,
  RepairPorts,
  SupervisedTopic,
} from '../../ports/index.js';
import { auditedTopic, auditPorts, backlogsOf, repairPorts } from './audit.js';
import { remoteTopic } from './audit-remote.js';
import { type Consumer, type ConsumerOptions, subscribe } from './consumer.js';
import { copyStore } from './copies.js';
import { cursorStore } from './cursors.js';
import { commit, layoutHost } from './layouts.js';
import { type Producer, type ProducerOptions, TopicProducer } from './producer.js';
import { prune } from './prune.js';
import { shrinkSilentNames } from './silent-names.js';
import { entrySource } from './source.js';
import { Subscription } from './subscription.js';
import type { TopicStore } from './topic-store.js';

/** A topic on one cluster. While it does not exist, calls reject with `invalidOperation`. */
export interface BrokerTopic {
  readonly name: string;
  loadLayout(): Promise<Layout>;
  producer(name: string, options?: ProducerOptions): Producer;
  /**
   * Opens a consumer at the first unacknowledged delivery of each segment. A new subscription starts at the oldest entries. Two
   * consumers of one subscription each get all messages, but `prune` does not wait for the slower one: its `receive` then rejects
   * once. Give each a subscription of its own, or use `Broker.lease` to run only one of them.
   */
  subscribe(name: string, options?: ConsumerOptions): Promise<Consumer>;
  unsubscribe(name: string): Promise<void>;
  /** Splits an active segment in two. Any process may call this. Rejects with `invalidOperation` for another segment. */
  split(segmentId: number): Promise<void>;
  /**
   * Deletes the entries that all consumers and remote clusters have acknowledged, and the sealed segments that they have finished.
   * A replicated entry stays for `maxReplicaLagMs`, and then until the replicator has checked its copy.
   * A topic without a consumer's subscription keeps everything, unless the broker has `pruneWithoutConsumers`. Returns
   * the ids of the deleted segments. It works in short transactions, and a call that fails keeps its progress.
   *
   * Once a day, it also shrinks each producer name that has been silent for a week to its last sequence number and
   * the hashes of its first and last ten sends.
   */
  prune(): Promise<readonly number[]>;
  source(remote: string): EntrySource;
  cursors(remote: string): CursorStore;
  layoutHost(): { readonly store: LayoutStore; readonly segments: AtomicSegmentHost };
  copyStore(): CopyStore;
  /** This topic as the destination of a replicator that can open its storage. Other replicators reach it through `copyStore`. */
  remote(from: string): RemoteTopic;
  /** By segment id: the number of entries that are kept for a remote cluster. Empty if it has no subscription. */
  backlogs(remote: string): Promise<ReadonlyMap<number, number>>;
  /** For `verify` and the setting `audit`. Rejects with `invalidOperation` unless the destination has `audited`. */
  audit(destination: SupervisedTopic, to: string): Promise<AuditPorts>;
  /** Reads the stored entries without a subscription. */
  audited(): AuditedTopic;
  /** For `verify` with `repair`. */
  repair(): RepairPorts;
}

interface Pruning {
  readonly remotes: readonly string[];
  readonly withoutConsumers: boolean;
}

export function brokerTopic(topic: TopicStore, codecs: Codecs, pruning: () => Pruning): BrokerTopic {
  return {
    name: topic.name,
    loadLayout: async () => (await topic.state()).layout,
    producer: (name, options = {}) => new TopicProducer(topic, name, codecs, options),
    subscribe: (name, options = {}) => subscribe(topic, name, codecs, options),
    unsubscribe: async (name) => new Subscription(topic, 'consumers', name).remove(),
    split: async (segmentId) => {
      const { clock } = topic.records;
      for (;;) {
        const { layout } = await topic.state();
        const next = splitSegment(layout, segmentId, { nowMs: timeOfDay(clock) });
        if ((await commit(topic, layout.epoch, next)).type === 'committed') return;
      }
    },
    prune: async () => {
      const { remotes, withoutConsumers } = pruning();
      // Keep the entries of a remote cluster whose replicator has not started yet.
      for (const remote of remotes) await new Subscription(topic, 'remotes', remote).open();
      const pruned = await prune(topic, withoutConsumers);
      await shrinkSilentNames(topic);
      return pruned;
    },
    source: (remote) => entrySource(topic, remote),
    cursors: (remote) => cursorStore(topic, remote),
    layoutHost: () => layoutHost(topic),
    copyStore: () => copyStore(topic),
    remote: (from) => remoteTopic(topic, from),
    backlogs: (remote) => backlogsOf(topic, remote),
    audit: (destination, to) => auditPorts(topic, destination, to),
    audited: () => auditedTopic(topic),
    repair: () => repairPorts(topic),
  };
}
