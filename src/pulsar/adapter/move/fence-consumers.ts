/**
 * Keeps consumers away from a source after its cut-over, because they would get messages that the destination delivers too. The
 * lock is an exclusive consumer on each subscription and segment. It asks for no message, so the subscription does not change.
 */

import { systemClock } from '../../../platform/index.js';
import { isApplicationSubscription } from '../../../supervisor/core/inventory/index.js';
import type { PulsarAdmin, TopicSubscription } from '../admin/index.js';
import { durableOnly, isClassic, objectOf, persistentPath, valuesOf } from '../admin/index.js';
import type { Consumer } from '../protocol/index.js';
import { completeSubscriptions } from '../subscriptions/index.js';
import type { SegmentTopics } from '../topic/index.js';
import { required } from '../topic/index.js';
import type { Fenced } from './fence-checks.js';

/** The interval between two searches for consumers and for new subscriptions, in milliseconds. */
const WATCH_MS = 10_000;
/** A refused lock is tried again at once this often. The command of the cut-over holds the subscriptions until it ends. */
const QUICK_TRIES = 20;

/** Leaves out the subscriptions of isthmus and of the brokers, and those of readers. */
export async function applicationSubscriptions(
  admin: PulsarAdmin,
  topic: string,
  prefix: string,
): Promise<ReadonlyMap<string, TopicSubscription>> {
  const all = await completeSubscriptions(admin, topic);
  const foreign = new Map([...all].filter(([name]) => isApplicationSubscription(name, prefix)));
  if (isClassic(topic)) return foreign;
  return durableOnly(foreign, async (segmentId) =>
    required(await admin.readTopic(topic, `/segments/${segmentId}/stats`, objectOf), topic),
  );
}

/**
 * Returns the subscriptions on which no consumer has asked for messages since a broker loaded the topic. One segment is enough: if
 * only others were unloaded, it still has its consumers.
 */
export async function unusedSinceLoad(admin: PulsarAdmin, topic: string): Promise<readonly string[]> {
  const [segment] = required(await admin.layout(topic), topic).active;
  if (segment === undefined) return [];
  const statistics = await (isClassic(topic)
    ? admin.read(`${persistentPath(segment.legacyTopicName ?? topic)}/stats`, objectOf)
    : admin.readTopic(topic, `/segments/${segment.segmentId}/stats`, objectOf));
  if (statistics.type === 'notFound') return [];
  return Object.entries(valuesOf(required(statistics, topic).subscriptions)).flatMap(([name, one]) =>
    Number(valuesOf(one).lastConsumedFlowTimestamp) === 0 ? name : [],
  );
}

export class ConsumerLocks {
  /** The subscriptions on which applications consumed at the last search. */
  used: readonly string[] = [];
  private readonly locks = new Map<string, Consumer>();
  private dueAtMs = Number.NEGATIVE_INFINITY;
  private tries = 0;

  constructor(
    private readonly source: Fenced,
    private readonly topics: SegmentTopics,
    /** A broker has closed a lock, so `hold` should be called. */
    private readonly onLost: () => void,
  ) {}

  /** Opens the missing locks, if that is due. Calls must not overlap. */
  async hold(): Promise<void> {
    if (systemClock.now() < this.dueAtMs) return;
    this.dueAtMs = ++this.tries < QUICK_TRIES ? Number.NEGATIVE_INFINITY : systemClock.now() + WATCH_MS;
    const { cluster, topic, subscriptionPrefix } = this.source;
    // A consumer creates its subscription, so only those are locked that the brokers have just listed.
    const subscriptions = [...(await applicationSubscriptions(cluster.admin, topic, subscriptionPrefix))];
    this.used = subscriptions.flatMap(([name, { consumers }]) => (consumers > 0 ? name : []));
    const wanted = subscriptions.flatMap(([name, { backlogs }]) => Array.from(backlogs.keys(), (id) => ({ name, id })));
    await Promise.all(wanted.map(({ name, id }) => this.lock(name, id)));
    if (!wanted.every(({ name, id }) => this.locks.has(keyOf(name, id)))) return;
    this.tries = 0;
    this.dueAtMs = systemClock.now() + WATCH_MS;
  }

  async release(): Promise<void> {
    const locks = [...this.locks.values()];
    this.locks.clear();
    this.used = [];
    this.tries = 0;
    this.dueAtMs = Number.NEGATIVE_INFINITY;
    await Promise.all(locks.map((lock) => lock.close()));
  }

  private async lock(subscription: string, segmentId: number): Promise<void> {
    const key = keyOf(subscription, segmentId);
    const topic = await this.topics.of(segmentId);
    if (topic === undefined || this.locks.has(key)) return;
    let isLost = false;
    const onClosed = () => {
      isLost = true;
      if (!this.locks.delete(key)) return;
      this.dueAtMs = Number.NEGATIVE_INFINITY;
      this.onLost();
    };
    const events = { onEntry: () => undefined, onClosed };
    const result = await this.source.cluster.client.subscribe({ topic, subscription, durable: true }, events);
    if (result.type === 'subscribed' && !isLost) this.locks.set(key, result.consumer);
  }
}

function keyOf(subscription: string, segmentId: number): string {
  return `${segmentId} ${subscription}`;
}
