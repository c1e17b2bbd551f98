/** Opens a storage as the broker of one cluster, and creates and deletes its topics. */
import type { Codecs } from '../../../modules/entry/index.js';
import { checkInteger, IsthmusError, NewerVersionError, show } from '../../../modules/errors.js';
import { type CreateLayoutOptions, checkStorable, createLayout } from '../../../modules/layout/index.js';
import type { SegmentHash } from '../../../modules/ring/index.js';
import { defaultCodecs, detached, systemClock, timeOfDay, withChecksum } from '../../../platform/index.js';
import { REPLICA_LAG_MS, withDeletedTimes } from '../../core/replication/index.js';
import type { BrokerStorage, Clock, SubscriptionCluster, TopicListUpdate, WatchIdle } from '../../ports/index.js';
import { clearDeleted, markDeleted } from './deletion.js';
import { BROKER, type BrokerRecord, checkName, FORMAT } from './format.js';
import { watchIdle } from './idle-watch.js';
import { parentsFirst, putSegments } from './layouts.js';
import { acquireLease, type Lease } from './lease.js';
import { entryLimitOf } from './limits.js';
import { Records, type RecordValues, type Transaction } from './records.js';
import { subscriptionCluster } from './switch.js';
import { type BrokerTopic, brokerTopic } from './topic.js';
import { TopicStore } from './topic-store.js';

/** The options of `openBroker`. */
export interface BrokerOptions {
  /** The name of this cluster. A storage keeps the name with which it was first opened. */
  readonly cluster: string;
  /** The other clusters. `prune` keeps entries for them, also before their replicators have started. */
  readonly remotes: readonly string[];
  /** Replaces `remotes` for a topic, unless it returns undefined. Return `[]` for a topic that is not replicated. */
  readonly remotesOf?: (topic: string) => readonly string[] | undefined;
  /**
   * Lets `prune` delete the entries of a topic without a consumer's subscription, once no remote cluster needs
   * them. For a cluster that only produces; a function chooses by topic. Default: such a topic keeps all its entries.
   */
  readonly pruneWithoutConsumers?: boolean | ((topic: string) => boolean);
  /**
   * How far a replica of a remote cluster's storage can lag, in milliseconds; default 60,000. `prune` keeps a replicated entry for so
   * long, and then until the replicator has found its copy again. With 0, it waits for neither. Use one value in all processes.
   */
  readonly maxReplicaLagMs?: number;
  /** The largest entry, in bytes; default 5 MiB, or less if the storage has `updateLimits`. Producers stay 512 bytes below it. */
  readonly maxEntryBytes?: number;
  /** How often to look for writes of other processes, in milliseconds; default 100, or 1,000 if the storage has `watch`. */
  readonly pollMs?: number;
  /** How long the other processes wait for a leader that has stopped answering, in milliseconds; default 10,000. */
  readonly leaseMs?: number;
  /** Chooses the segment of a key; default: the high half of `hashKey`. It must never change, and be the same everywhere. */
  readonly segmentHash?: SegmentHash;
  /** Default: `defaultCodecs()`. */
  readonly codecs?: Codecs;
  readonly clock?: Clock;
}

/** The topics of one cluster. All state is in the storage, so any number of processes can open the same one. */
export interface Broker {
  /** The name of the cluster. */
  readonly name: string;
  /** The names of all topics. */
  topics(): Promise<readonly string[]>;
  /** Returns a topic without looking whether it exists. Throws `invalidArgument` unless the name has 1..200 bytes. */
  openTopic(name: string): BrokerTopic;
  /**
   * Creates a topic, by default with one segment. A topic that exists is returned unchanged. Rejects with `tooLarge` if its
   * segments have more than 4,194,304 buckets together.
   */
  createTopic(name: string, options?: Omit<CreateLayoutOptions, 'nowMs' | 'partitions'>): Promise<BrokerTopic>;
  /**
   * Deletes a topic with its entries, subscriptions and cursors, in several transactions. After an error of the storage, call it
   * again. If you create it again, other clusters send it only their new messages, and report the old ones as lost. Rejects with
   * `invalidOperation` if the topic does not exist.
   */
  deleteTopic(name: string): Promise<void>;
  /** Resolves when this process is the only one that holds the lease of this name. Rejects when the signal aborts. */
  lease(name: string, signal: AbortSignal): Promise<Lease>;
  /** The lease `leader`. A supervisor replicates the topics of this cluster only while it holds it. */
  lead(signal: AbortSignal): Promise<Lease>;
  /** One topic as `switchSubscription`, `failOverSubscription` and the setting `subscriptions` use it. */
  subscriptions(topic: string): SubscriptionCluster;
  /** For a supervisor: true while many transactions wait for the storage. */
  isBusy?(): boolean;
  /** For a supervisor whose topics sleep. */
  readonly watchIdle?: WatchIdle;
  /** For a supervisor: reports all topics now and after each change, whatever the namespace. Rejects when the signal aborts. */
  watchTopics(namespace: string, onUpdate: (update: TopicListUpdate) => void, signal: AbortSignal): Promise<never>;
}

/** With so many topics, a process may wait for more records than one poll reads. */
const MANY_TOPICS = 40;

/**
 * Opens a message broker that keeps its topics in `storage`. It has producers and consumers, and is a cluster that
 * `createSupervisor` can replicate. Rejects with `invalidState` if the storage belongs to another cluster, or was written by a
 * newer isthmus.
 *
 * @example
 * ```ts
 * const broker = await openBroker(storage, { cluster: 'east', remotes: ['west'] });
 * const topic = await broker.createTopic('orders', { segments: 4 });
 * await topic.producer('shop').send([{ partitionKey: 'anna', payload }]);
 * ```
 */
export async function openBroker(storage: BrokerStorage, options: BrokerOptions): Promise<Broker> {
  const { clock = systemClock, segmentHash } = options;
  const cluster = checkName('cluster', options.cluster);
  const remotes = checkRemotes('remotes', options.remotes);
  const remotesOf = (topic: string) => checkRemotes(`remotesOf(${show(topic)})`, options.remotesOf?.(topic) ?? remotes);
  const prunesUnconsumed = byTopic('pruneWithoutConsumers', options.pruneWithoutConsumers ?? false);
  const maxEntryBytes = entryLimitOf(storage, options.maxEntryBytes);
  const maxReplicaLagMs = checkInteger('maxReplicaLagMs', options.maxReplicaLagMs ?? REPLICA_LAG_MS);
  const leaseMs = checkInteger('leaseMs', options.leaseMs ?? 10_000, 1);
  const pollMs = checkInteger('pollMs', options.pollMs ?? (storage.watch === undefined ? 100 : 1_000), 1);
  const codecs = withChecksum(options.codecs ?? (await defaultCodecs()));
  const records = new Records(storage, clock, pollMs);

  const brokerIn = (values: RecordValues): BrokerRecord => {
    const record = values.get(BROKER) ?? { format: FORMAT, cluster, topics: [], generation: 0 };
    if (record.format > FORMAT)
      throw new NewerVersionError(`the storage has format ${record.format}: this isthmus reads ${FORMAT}`);
    if (record.format !== FORMAT) {
      throw new IsthmusError(
        'invalidState',
        `the storage has format ${show(record.format)}: this isthmus reads ${FORMAT}`,
      );
    }
    records.isLarge = record.topics.length >= MANY_TOPICS;
    if (record.cluster === cluster) return record;
    throw new IsthmusError(
      'invalidState',
      `cluster is ${show(cluster)}: the storage belongs to ${show(record.cluster)}`,
    );
  };
  await records.update([BROKER], (transaction) => transaction.put(BROKER, brokerIn(transaction)));

  const storeOf = (name: string) =>
    new TopicStore(name, records, { cluster, maxEntryBytes, maxReplicaLagMs, segmentHash });
  const openTopic = (name: string) =>
    brokerTopic(storeOf(name), codecs, () => ({ remotes: remotesOf(name), withoutConsumers: prunesUnconsumed(name) }));

  return {
    name: cluster,
    topics: async () => brokerIn(await records.read([BROKER])).topics,
    openTopic,
    createTopic: async (name, given = {}) => {
      const layoutOptions = detached(given);
      if ('partitions' in given && given.partitions !== undefined) {
        const rule = 'a topic on a storage has ranges, so use `segments`';
        throw new IsthmusError('invalidArgument', `partitions is ${show(given.partitions)}: ${rule}`);
      }
      const store = storeOf(name);
      const { keys } = store;
      const planned = createLayout({ ...layoutOptions, nowMs: 0 });
      // Look first, because each process creates its topics at its start, and would otherwise lock their busy segments.
      if ((await records.get(keys.topic)) !== undefined) return openTopic(name);
      const segmentKeys = store.segmentKeys(checkStorable(planned));
      const create = (transaction: Transaction) => {
        if (transaction.text(keys.topic) !== undefined) return true;
        if (transaction.text(keys.deleted) !== undefined) return false;
        const broker = brokerIn(transaction);
        // Other clusters distinguish a topic from a deleted one of the same name by its creation time, so that time never repeats.
        const generation = Math.max(timeOfDay(clock), broker.generation + 1, (broker.deletedTimes?.[1] ?? 0) + 1);
        const layout = withDeletedTimes(createLayout({ ...layoutOptions, nowMs: generation }), broker.deletedTimes);
        putSegments(store, transaction, generation, layout, parentsFirst(layout));
        store.put(transaction, { generation, consumers: [], remotes: [], layout });
        transaction.put(BROKER, { ...broker, topics: [...broker.topics, name], generation });
        return true;
      };
      while (!(await records.update([BROKER, keys.topic, keys.deleted, ...segmentKeys], create)))
        await clearDeleted(store);
      return openTopic(name);
    },
    deleteTopic: async (name) => {
      const store = storeOf(name);
      const { deleting = [], topics } = brokerIn(await records.read([BROKER]));
      // A topic is in both lists if an earlier release has created it again during its deletion.
      if (!deleting.includes(name) || topics.includes(name)) await markDeleted(store);
      for (const deleted of new Set([name, ...deleting])) await clearDeleted(storeOf(deleted));
    },
    watchTopics: async (_, onUpdate, signal) => {
      for (let known: string | undefined; ;) {
        const values = await records.until([BROKER], (now) => (now.text(BROKER) === known ? undefined : now), signal);
        known = values.text(BROKER);
        onUpdate({ type: 'snapshot', topics: brokerIn(values).topics });
      }
    },
    watchIdle: async (name, context) => watchIdle(storeOf(name), context),
    isBusy: () => records.isBusy,
    subscriptions: (name) => subscriptionCluster(storeOf(name)),
    lease: (name, signal) => acquireLease(records, name, leaseMs, signal),
    lead: (signal) => acquireLease(records, 'leader', leaseMs, signal),
  };
}

function byTopic(what: string, option: boolean | ((topic: string) => boolean)): (topic: string) => boolean {
  if (typeof option === 'function') return (topic) => checkBoolean(`${what}(${show(topic)})`, option(topic));
  checkBoolean(what, option);
  return () => option;
}

function checkBoolean(what: string, value: unknown): boolean {
  if (typeof value === 'boolean') return value;
  throw new IsthmusError('invalidArgument', `${what} is ${show(value)}: must be true or false`);
}

function checkRemotes(what: string, remotes: readonly string[]): string[] {
  if (Array.isArray(remotes)) return remotes.map((remote) => checkName('cluster', remote));
  throw new IsthmusError('invalidArgument', `${what} is ${show(remotes)}: must list the other clusters`);
}
