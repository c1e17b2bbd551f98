/**
 * Takes over an application's subscription, to read its backlog and acknowledge selected entries. An exclusive consumer on each
 * segment locks out the application's own consumers.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { countMessages, type SourcePosition } from '../../core/entry/index.js';
import { messageOf } from '../../core/errors.js';
import type { DeliveredEntry, SegmentBacklog, SegmentBacklogs } from '../../core/subscriptions/index.js';
import type { Acknowledgement, LockedSubscription } from '../../ports/index.js';
import type { PulsarAdmin, TopicSubscription } from './admin/index.js';
import { type AckPosition, type Consumer, type PulsarClient, reasonOf, SERVER_ERROR } from './protocol/index.js';
import { segmentTopic } from './remote/segment-topics.js';
import { lastPositionOf } from './source/index.js';
import { entryAt, isAfter } from './source/positions.js';

export interface PulsarTopicOptions {
  readonly client: PulsarClient;
  readonly admin: PulsarAdmin;
  /** The name of the topic, `tenant/namespace/name`. */
  readonly topic: string;
}

export interface PulsarSubscriptionOptions extends PulsarTopicOptions {
  readonly cluster: string;
  readonly subscription: string;
}

/** Maximum number of prefetched messages. */
const FLOW_MESSAGES = 10_000;
/** Maximum number of positions in one acknowledgement command. */
const ACK_ENTRIES = 1_000;
const LOOK_MS = 200;

/** Returns the last position of each non-empty segment. `name` is the name prefix of the temporary readers used for this. */
export async function endsOf(options: PulsarTopicOptions, name: string): Promise<ReadonlyMap<number, SourcePosition>> {
  const ends = new Map<number, SourcePosition>();
  for (const [segmentId, topic] of await segmentTopicsOf(options)) {
    const end = entryAt(await lastPositionOf(options.client, topic, name));
    if (end !== undefined) ends.set(segmentId, end);
  }
  return ends;
}

/** Returns for each segment the name of the Pulsar topic that stores it. */
export async function segmentTopicsOf({ admin, topic }: PulsarTopicOptions): Promise<ReadonlyMap<number, string>> {
  const layout = await admin.scalableLayout(topic);
  if (layout.type !== 'ok') throw new Error(`the segments of ${topic} cannot be read: ${layout.reason}`);
  return new Map(
    Array.from(layout.value.segments, ([segmentId, segment]) => [segmentId, segmentTopic(topic, segment)]),
  );
}

/** Returns a subscription's backlog per segment, without disturbing its consumers. */
export async function backlogsOf(
  options: PulsarTopicOptions,
  subscription: string,
  subscriptions: ReadonlyMap<string, TopicSubscription>,
): Promise<SegmentBacklogs> {
  const { type, backlogs } = subscriptions.get(subscription) ?? { type: 'none', backlogs: new Map<number, number>() };
  const found = new Map<number, SegmentBacklog>();
  for (const [segmentId, topic] of await segmentTopicsOf(options)) {
    const entries = backlogs.get(segmentId);
    if (entries === undefined) found.set(segmentId, { entries: Number.POSITIVE_INFINITY });
    else if (type === 'STREAM') found.set(segmentId, { entries, upTo: 'inOrder' });
    else {
      const upTo = entries === 0 ? undefined : await acknowledgedUpTo(options.client, topic, subscription);
      found.set(segmentId, upTo === undefined ? { entries } : { entries, upTo });
    }
  }
  return found;
}

/** Returns the position up to which a subscription is acknowledged, without consuming any entries. */
async function acknowledgedUpTo(client: PulsarClient, topic: string, subscription: string) {
  const events = { onEntry: () => undefined, onClosed: () => undefined };
  const result = await client.subscribe({ topic, subscription, durable: true, isShared: true }, events);
  if (result.type !== 'subscribed') return undefined;
  const told = await result.consumer.lastMessageId();
  await result.consumer.close();
  return told.type === 'answered' ? told.markDelete : undefined;
}

/** Takes over a subscription. Throws if the topic has no subscription with this name. */
export async function lockSubscription(options: PulsarSubscriptionOptions): Promise<LockedSubscription> {
  const locked = new Locked(options);
  await locked.statistics();
  return locked;
}

class LockedSegment {
  /** Number of unacknowledged entries in this segment, as last read from the topic's statistics. */
  backlog = 0;
  consumer: Consumer | undefined;
  /** Number of entries that the broker has delivered from this segment. */
  delivered = 0;
  visit: ((entry: DeliveredEntry) => void) | undefined;
  failure: string | undefined;
}

class Locked implements LockedSubscription {
  private readonly segments = new Map<number, LockedSegment>();

  constructor(private readonly options: PulsarSubscriptionOptions) {}

  get cluster(): string {
    return this.options.cluster;
  }

  async ends(): Promise<ReadonlyMap<number, SourcePosition>> {
    const locked = await this.lock();
    const ends = await endsOf(this.options, this.options.subscription);
    return new Map([...ends].filter(([segmentId]) => locked.has(segmentId)));
  }

  async read(visit: (segmentId: number, entry: DeliveredEntry) => void): Promise<void> {
    // Read only the segments that exist now. New segments contain only entries that were published after this read began.
    const locked = new Map(await this.lock());
    for (const [segmentId, segment] of locked) {
      if (segment.delivered > 0)
        throw new Error(`${this.cluster}: a subscription can be read only once until it is closed`);
      segment.visit = (entry) => visit(segmentId, entry);
      segment.consumer?.flow(FLOW_MESSAGES);
    }
    // Wait until each segment has delivered its backlog. Use the smaller of the initial and the current backlog count, because
    // the initial count may include markers, which are never delivered.
    for (let isComplete = false; !isComplete; ) {
      await sleep(LOOK_MS);
      const delivered = new Map(Array.from(locked, ([segmentId, segment]) => [segmentId, segment.delivered]));
      const { backlogs } = await this.statistics();
      isComplete = true;
      for (const [segmentId, { backlog, failure }] of locked) {
        const left = backlogs.get(segmentId);
        if (failure === undefined) {
          if ((delivered.get(segmentId) ?? 0) < Math.min(backlog, left ?? backlog)) isComplete = false;
        } else if (left !== 0 && (await segmentTopicsOf(this.options)).has(segmentId)) {
          // The segment's consumer was closed, although the segment still exists and may have unread entries.
          throw new Error(failure);
        }
      }
    }
    for (const segment of locked.values()) segment.visit = undefined;
  }

  async acknowledge(segmentId: number, { upTo, entries }: Acknowledgement): Promise<void> {
    if (upTo !== undefined && !(await this.isAcknowledged(segmentId, upTo))) {
      await this.send(segmentId, 'cumulative', [upTo]);
    }
    for (let i = 0; i < entries.length; i += ACK_ENTRIES) {
      const some = entries.slice(i, i + ACK_ENTRIES);
      await this.send(
        segmentId,
        'individual',
        some.map(({ position, ackSet }) => ({ ...position, ...(ackSet === undefined ? {} : { ackSet }) })),
      );
    }
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.segments.values(), ({ consumer }) => consumer?.close()));
  }

  async statistics(): Promise<TopicSubscription> {
    const { admin, topic, subscription, cluster } = this.options;
    const subscriptions = await admin.subscriptions(topic);
    if (subscriptions.type !== 'ok') throw new Error(`${cluster}: ${subscriptions.reason}`);
    const found = subscriptions.value.get(subscription);
    if (found !== undefined) return found;
    const names = [...subscriptions.value.keys()].join(', ') || 'none';
    throw new Error(`${cluster} has no subscription ${subscription}. It has ${names}`);
  }

  /** Connects an exclusive consumer to each segment that has none yet, and forgets deleted segments. */
  private async lock(): Promise<ReadonlyMap<number, LockedSegment>> {
    const { client, cluster, subscription } = this.options;
    const topics = await segmentTopicsOf(this.options);
    const { backlogs, unavailable } = await this.statistics();
    for (const segmentId of [...this.segments.keys()]) if (!topics.has(segmentId)) this.segments.delete(segmentId);
    for (const [segmentId, topic] of topics) {
      const [backlog, locked] = [backlogs.get(segmentId), this.segments.get(segmentId)];
      if (backlog === undefined) {
        // Skip a segment that lacks the subscription because it was sealed before the subscription was created.
        if (locked === undefined && !unavailable.includes(segmentId)) continue;
        throw new Error(`${cluster}, segment ${segmentId}: the broker does not report its backlog now. Try again`);
      }
      const segment = locked ?? new LockedSegment();
      segment.backlog = backlog;
      if (locked !== undefined) continue;
      const result = await client.subscribe(
        { topic, subscription, durable: true },
        {
          onEntry: ({ ledgerId, entryId, bytes, ackSet }) => {
            segment.delivered++;
            segment.consumer?.flow(countMessages(bytes));
            const entry = { position: { ledgerId, entryId }, bytes, ...(ackSet === undefined ? {} : { ackSet }) };
            try {
              segment.visit?.(entry);
            } catch (error) {
              segment.failure = `${cluster}, segment ${segmentId}, entry ${ledgerId}:${entryId}: ${messageOf(error)}`;
            }
          },
          onClosed: (closed) => {
            segment.failure = `${cluster}, segment ${segmentId}: ${reasonOf(closed)}`;
          },
        },
      );
      if (result.type === 'refused' && result.code === SERVER_ERROR.consumerBusy) {
        throw new Error(`applications consume ${subscription} on ${cluster}. Stop them first`);
      }
      if (result.type !== 'subscribed') throw new Error(`${cluster}, segment ${segmentId}: ${reasonOf(result)}`);
      segment.consumer = result.consumer;
      this.segments.set(segmentId, segment);
    }
    return this.segments;
  }

  /** True if a position is acknowledged already. Brokers refuse to acknowledge it again with a cumulative acknowledgement. */
  private async isAcknowledged(segmentId: number, position: SourcePosition): Promise<boolean> {
    const told = await this.segments.get(segmentId)?.consumer?.lastMessageId();
    return told?.type === 'answered' && !isAfter(position, told.markDelete);
  }

  private async send(segmentId: number, type: 'cumulative' | 'individual', positions: readonly AckPosition[]) {
    const result = await this.segments.get(segmentId)?.consumer?.ackAnswered(type, positions);
    if (result?.type !== 'answered') {
      const reason = result === undefined ? 'it is not locked' : reasonOf(result);
      throw new Error(`${this.options.cluster}, segment ${segmentId}: ${reason}`);
    }
  }
}
