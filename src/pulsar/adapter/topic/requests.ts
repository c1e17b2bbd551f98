/** The requests to the admin REST that a source or a destination needs for its topic. */

import type { Segment } from '../../../modules/layout/index.js';
import { allEnded, backgroundTimer, RETRY, retry } from '../../../platform/index.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import {
  type AdminFailure,
  type AdminResult,
  blockingSegment,
  hasConsumer,
  isClassic,
  isSound,
  objectOf,
  type PulsarAdmin,
  partitionIn,
  plainName,
  restoreAndSubscribe,
  restoreSegments,
  subscriptionsOf,
  type TopicSubscription,
  unreportedOf,
  wouldBlock,
} from '../admin/index.js';
import { deduplicationOf } from './deduplication.js';

/** The admin REST operations on one topic. If a promise rejects, the operation may or may not have taken effect. */
export interface TopicRequests {
  /**
   * Returns a unique id of the topic; undefined if it does not exist. The replicator compares the ids of source and destination,
   * so that it never copies a topic to itself.
   */
  identity(): Promise<string | undefined>;
  /** Returns whether the topic or one of its segments has a subscription with this name. */
  hasSubscription(name: string): Promise<boolean>;
  /** @internal Asks one segment, which `storedIn` stores, whether it has a subscription. Undefined if that Pulsar topic is missing. */
  isOnSegment?(name: string, segmentId: number, storedIn: string): Promise<boolean | undefined>;
  /** @internal True if the topic has a subscription, but an active segment lacks it. An expiry deletes it only on the segments. */
  hasExpired?(name: string, canExpire: (segment: Segment) => boolean): Promise<boolean>;
  /** @internal Returns whether any consumer, also one of isthmus, is connected to the subscription with this name. */
  hasConsumers?(name: string): Promise<boolean>;
  /**
   * Creates a subscription on the topic, or adds it to the segments that lack it. As a side effect, the broker creates any
   * missing Pulsar topic of a segment, so this also serves as a repair.
   */
  ensureSubscription(name: string): Promise<void>;
  /**
   * @internal Makes the checks of `ensureSubscription` ahead. Returns the request that is left; undefined if a check has found
   * something, or has failed.
   */
  checkAhead?(name: string): Promise<(() => Promise<void>) | undefined>;
  /** Does only the repair of `ensureSubscription`. */
  restore?(): Promise<void>;
  /**
   * Deletes the subscription on the scalable topic, and on the given partitions of a classic topic (legacy segments). Does
   * nothing if the subscription does not exist. Rejects if it remains, because a consumer is still connected.
   */
  deleteSubscription(name: string, legacyTopics: readonly string[]): Promise<void>;
  /** Returns the number of unacknowledged entries in a segment. */
  backlog(name: string, segmentId: number): Promise<number>;
  /** @internal True if the statistics of one segment show no backlog. Those of the topic list all segments, and are much larger. */
  showsNoBacklog?(name: string, segmentId: number): Promise<boolean>;
  /**
   * Returns whether a segment is sealed and stores nothing. A subscription must start at the end of such a segment: after an unload,
   * a broker of 5.0.1 fails to create one at its start, and then answers no further request for that subscription. Rejects if a
   * segment is in that state and still active. Returns false if the segment already has the subscription `name`.
   */
  isSealedEmpty?(segmentId: number, name?: string): Promise<boolean>;
  /** @internal False only if the broker of a segment is known not to deduplicate. */
  deduplicates?(segmentId: number): Promise<boolean>;
  /** Waits while a subscription is known to be idle on the Pulsar topics that store the segments, see `EntrySource.whileIdle`. */
  whileIdle?(name: string, segmentTopics: readonly string[], signal: AbortSignal): Promise<void>;
}

/** A failed request of `TopicRequests`. `type` says why it has failed. */
export class RequestError extends Error {
  constructor(
    readonly type: AdminFailure['type'],
    message: string,
  ) {
    super(message);
  }
}

/**
 * The statistics have 1 to 2 KB for each subscription on each segment. Above `free` of those, the next poll of a backlog waits, so
 * that the polls do not keep a broker busy.
 */
const BACKLOG_PAUSE = { free: 1_000, eachMs: 1, maxMs: 8_000 };

/** Returns the admin REST operations for one topic, named `topic://tenant/namespace/name` or `persistent://...`. */
export function topicRequests(admin: PulsarAdmin, topic: string): TopicRequests {
  /** The topic statistics request in flight. Concurrent callers share its response. */
  let asking: Promise<ReadonlyMap<string, TopicSubscription>> | undefined;
  const subscriptions = () => {
    asking ??= admin
      .subscriptions(topic)
      .then((result) => required(result, 'the statistics'))
      .finally(() => {
        asking = undefined;
      });
    return asking;
  };
  let pause: Promise<void> | undefined;
  const messageCounts = new Map<string, string>();
  const common: Omit<TopicRequests, keyof KindRequests> = {
    async whileIdle(name, [...segmentTopics], signal) {
      messageCounts.set(name, await admin.idle.whileIdle(segmentTopics, name, messageCounts.get(name) ?? '', signal));
    },
    hasSubscription: async (name) => (await subscriptions()).has(name),
    isOnSegment: (name, segmentId, storedIn) =>
      isOnSegment(admin, isClassic(topic) ? storedIn : topic, segmentId, name),
    async hasExpired(name, canExpire) {
      const { uncovered = [], unavailable = [] } = (await subscriptions()).get(name) ?? {};
      const suspects = [...uncovered, ...unavailable];
      if (suspects.length === 0) return false;
      const asked = required(await admin.layout(topic), `the layout of ${topic}`)
        .active.filter((segment) => suspects.includes(segment.segmentId) && canExpire(segment))
        .map(({ segmentId, legacyTopicName }) => isOnSegment(admin, legacyTopicName || topic, segmentId, name));
      return (await Promise.all(asked)).includes(false);
    },
    async backlog(name, segmentId) {
      if (pause !== undefined) await pause;
      const all = await subscriptions();
      const { free, eachMs, maxMs } = BACKLOG_PAUSE;
      const pauseMs = [...all.values()].reduce((sum, { backlogs }) => sum + backlogs.size, -free) * eachMs;
      if (pauseMs > 0) {
        pause ??= new Promise<void>((end) => backgroundTimer(Math.min(maxMs, pauseMs), end)).then(() => {
          pause = undefined;
        });
      }
      const backlog = all.get(name)?.backlogs.get(segmentId);
      if (backlog === undefined) throw new Error(`the statistics of ${topic} do not contain segment ${segmentId}`);
      return backlog;
    },
    async identity() {
      const result = await admin.identity(topic);
      return result.type === 'notFound' ? undefined : required(result, `the identity of ${topic}`);
    },
  };
  return { ...common, ...(isClassic(topic) ? classicRequests : scalableRequests)(admin, topic) };
}

/** The requests that differ between classic and scalable topics. */
type KindRequests = Omit<
  TopicRequests,
  'whileIdle' | 'hasSubscription' | 'isOnSegment' | 'hasExpired' | 'backlog' | 'identity'
>;

function classicRequests(admin: PulsarAdmin, topic: string): KindRequests {
  const partitions = async () => required(await admin.layout(topic), `the partitions of ${topic}`).active;
  return {
    async deduplicates(segmentId) {
      const partition = (await partitions()).find((one) => one.segmentId === segmentId);
      const statistics = required(await admin.persistentStats(partition?.legacyTopicName ?? topic), 'the statistics');
      return objectOf(statistics).deduplicationStatus !== 'Disabled';
    },
    async ensureSubscription(name) {
      const known = required(await admin.subscriptions(topic), 'the statistics').get(name);
      if (known !== undefined && known.uncovered.length + known.unavailable.length === 0) return;
      const calls = (await partitions()).map(async ({ segmentId, legacyTopicName = topic }) => {
        const result = known?.backlogs.has(segmentId)
          ? undefined
          : await admin.classic.subscribe(legacyTopicName, name);
        if (result !== undefined && result.type !== 'conflict') required(result, `subscription ${name}`);
      });
      await allEnded(calls);
    },
    async hasConsumers(name) {
      const read = await admin.classic.statistics(topic);
      const all = read.type === 'notFound' ? [] : [...required(read, 'the statistics').partitions.values()];
      return all.some((stats) => hasConsumer(stats, name));
    },
    deleteSubscription: async (name) =>
      deleteOnEach(
        admin,
        (await partitions()).map(({ legacyTopicName = topic }) => legacyTopicName),
        name,
      ),
  };
}

function scalableRequests(admin: PulsarAdmin, topic: string): KindRequests {
  return {
    restore: async () => void required(await restoreSegments(admin, topic), `the segments of ${topic}`),
    async ensureSubscription(name) {
      required(await restoreAndSubscribe(admin, topic, name), `subscription ${name}`);
    },
    async deduplicates() {
      const namespace = namespaceOf(plainName(topic));
      return required(await deduplicationOf(admin, namespace), `the policies of ${namespace}`) !== false;
    },
    // The statistics of the topic do not list the consumers of single segments.
    async hasConsumers(name) {
      const layout = await admin.scalableLayout(topic);
      for (const id of layout.type === 'notFound' ? [] : required(layout, `the layout of ${topic}`).segments.keys()) {
        const read = await admin.readTopic(topic, `/segments/${id}/stats`, (stats) => hasConsumer(stats, name));
        if (read.type !== 'notFound' && required(read, `the statistics of segment ${id}`)) return true;
      }
      return false;
    },
    async showsNoBacklog(name, segmentId) {
      const read = await admin.readTopic(topic, `/segments/${segmentId}/stats`, partitionIn);
      return read.type === 'ok' && read.value.subscriptions.get(name)?.msgBacklog === 0;
    },
    async checkAhead(name) {
      const read = await admin.readTopic(topic, '/stats', (stats) => isSound(stats, name));
      const subscribe = async () => required(await admin.subscribeUnchecked(topic, name), `subscription ${name}`);
      return read.type === 'ok' && read.value ? subscribe : undefined;
    },
    async deleteSubscription(name, [...legacyTopics]) {
      await deleteOnEach(admin, legacyTopics, name);
      await deleteEverywhere(admin, topic, name);
    },
    async isSealedEmpty(segmentId, name) {
      const read = (suffix: string) => admin.readTopic(topic, suffix, objectOf);
      const blocks = async () => required(await wouldBlock(read, segmentId, name), topic);
      if (!(await blocks())) return false;
      const segment = required(await admin.scalableLayout(topic), `the layout of ${topic}`).segments.get(segmentId);
      // The layout shows a seal only after the last write. So the size is final if it is read after the layout.
      return segment?.state === 'active' ? required(blockingSegment(segmentId), topic) : blocks();
    },
  };
}

/** `topic` is a scalable topic, or the partition itself. */
async function isOnSegment(
  admin: PulsarAdmin,
  topic: string,
  segmentId: number,
  name: string,
): Promise<boolean | undefined> {
  const read = await (isClassic(topic)
    ? admin.persistentStats(topic)
    : admin.readTopic(topic, `/segments/${segmentId}/stats`, objectOf));
  if (read.type === 'notFound') return undefined;
  return partitionIn(required(read, `the statistics of segment ${segmentId}`)).subscriptions.has(name);
}

async function deleteOnEach(admin: PulsarAdmin, partitions: readonly string[], name: string): Promise<void> {
  const calls = partitions.map(async (partition) => {
    const result = await admin.deletePersistentSubscription(partition, name);
    if (result.type !== 'notFound') required(result, `deleting subscription ${name} of ${partition}`);
  });
  await allEnded(calls);
}

/** The broker reports success although it keeps the cursor on each segment with a consumer, so look whether it is gone. */
async function deleteEverywhere(admin: PulsarAdmin, topic: string, name: string): Promise<void> {
  const attempt = async () => {
    const deleted = await admin.deleteSubscription(topic, name);
    if (deleted.type !== 'notFound') required(deleted, `deleting subscription ${name}`);
    const found = await admin.readTopic(topic, '/stats', (stats) => ({
      own: subscriptionsOf(stats).get(name),
      unreported: unreportedOf(stats),
    }));
    if (found.type === 'notFound') return undefined;
    const { own, unreported } = required(found, 'the statistics');
    if (own !== undefined) return [...own.backlogs.keys()];
    for (const segmentId of unreported) if (await isOnSegment(admin, topic, segmentId, name)) return [segmentId];
    return undefined;
  };
  const left = await retry(attempt, RETRY.moment, { isFailure: (segmentIds) => segmentIds !== undefined });
  if (left === undefined) return;
  const what = `subscription ${name} remains on segment ${left.join(', ')}`;
  throw new RequestError('conflict', `${what}, because a consumer is still connected. End its process, and try again`);
}

export function required<T>(result: AdminResult<T>, what: string): T {
  if (result.type === 'ok') return result.value;
  throw new RequestError(result.type, `${what}: ${result.type}, ${result.reason}`);
}
