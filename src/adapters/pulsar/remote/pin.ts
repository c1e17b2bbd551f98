/**
 * The pin: a subscription that retains entries on the remote until they have been read back (R15, read-back). On each segment, an
 * exclusive consumer advances the pin. This consumer receives no entries, but stays connected so that the subscription does not
 * expire. The consumer is closed once its segment is sealed and fully acknowledged.
 */
import { comparePositions } from '../../../core/dedup/index.js';
import type { SourcePosition } from '../../../core/entry/index.js';
import { messageOf } from '../../../core/errors.js';
import type { Clock, RemotePin } from '../../../ports/index.js';
import { type Consumer, type PulsarClient, type Refusal, reasonOf, SERVER_ERROR } from '../protocol/index.js';
import { RequestError, type TopicRequests } from '../requests.js';
import { lastPositionOf } from '../source/feed.js';
import { entryAt } from '../source/positions.js';
import { isTaken, type OpenFailure, openFailure } from './failures.js';
import type { SegmentTopics } from './segment-topics.js';

export interface PinPlace {
  readonly client: PulsarClient;
  readonly topics: SegmentTopics;
  readonly subscription: string;
  readonly clock: Clock;
  readonly requests: TopicRequests;
}

/**
 * Retry delays for opening the pin's consumer, in milliseconds. There is one delay per cause: the broker closed the consumer, the
 * broker refused it, or another process is connected to the pin.
 */
const CLOSED_RETRY_MS = 1_000;
const REFUSED_RETRY_MS = 5_000;
const TAKEN_RETRY_MS = 30_000;

type Subscribed = { readonly type: 'subscribed'; readonly consumer: Consumer } | Refusal;

export class TopicPin implements RemotePin {
  private ensured: Promise<void> | undefined;
  /** The open consumers of this process, by segment id. */
  private readonly consumers = new Map<number, Promise<Subscribed>>();
  /** The scheduled retries for opening a consumer, by segment id. */
  private readonly retries = new Map<number, AbortController>();
  private readonly seen = new Map<number, SourcePosition>();
  /** The latest requested pin position, by segment id. It is applied when this process connects to the pin again. */
  private readonly wanted = new Map<number, SourcePosition>();
  private isClosed = false;
  private hasReachedSealed = false;

  constructor(private readonly place: PinPlace) {}

  /** Creates the pin on a segment, if needed, before entries are sent. Returns the failure, or undefined on success. */
  async ensure(segmentId: number, topic: string): Promise<OpenFailure | undefined> {
    const failure = await this.ensureOnTopic();
    if (failure !== undefined) return failure;
    await this.reachSealed();
    // A subscription on a scalable topic does not include its legacy segments. So subscribe separately to each legacy segment to
    // which entries are sent.
    const opened = await this.open(segmentId, topic);
    return opened.type === 'subscribed' || isTaken(opened) ? undefined : openFailure(opened);
  }

  /** Adds the pin to segments sealed before the pin was created. Otherwise, the broker would never prune those segments. */
  private async reachSealed(): Promise<void> {
    if (this.hasReachedSealed) return;
    const sealed = await this.place.topics.all('sealed');
    this.hasReachedSealed = true;
    void Promise.all(Array.from(sealed, ([segmentId, topic]) => this.open(segmentId, topic))).then(() =>
      this.release(),
    );
  }

  /**
   * Closes the pin's consumers on sealed, fully acknowledged segments. Deleting a topic leaves behind any segment that has a
   * connected consumer. A new topic with the same name would then reuse that sealed segment, and could not write to it.
   */
  async release(): Promise<void> {
    if (this.consumers.size === 0) return;
    for (const [segmentId] of await this.place.topics.all('sealed').catch(() => [])) {
      const subscribing = this.consumers.get(segmentId);
      const opened = await subscribing;
      if (opened?.type !== 'subscribed') continue;
      const told = await opened.consumer.lastMessageId();
      if (told.type !== 'answered') continue;
      const { last, markDelete } = told;
      const isDone = last === undefined || (markDelete !== undefined && comparePositions(markDelete, last) >= 0);
      // A concurrent call may have closed or replaced this consumer while we waited for the broker.
      if (!isDone || this.consumers.get(segmentId) !== subscribing) continue;
      this.consumers.delete(segmentId);
      await opened.consumer.close();
    }
  }

  async position(segmentId: number): Promise<SourcePosition | undefined> {
    const consumer = await this.consumerOf(segmentId);
    // Another process is connected to the pin, so report the pin's position as unknown. This is safe: the other process never
    // advances the pin past entries that still have to be read back.
    if (consumer === undefined) return undefined;
    const answer = await consumer.lastMessageId();
    if (answer.type !== 'answered') throw new Error(`the position of the pin is not known: ${reasonOf(answer)}`);
    const { markDelete } = answer;
    // Entry id -1 from the broker is ambiguous: the pin is at the segment's start or at the end of a deleted ledger. Fall back to
    // the pin's last known position, which is safe because the pin never moves backwards.
    if (markDelete === undefined || markDelete.entryId < 0n) return this.seen.get(segmentId);
    const position = { ledgerId: markDelete.ledgerId, entryId: markDelete.entryId };
    this.seen.set(segmentId, position);
    return position;
  }

  async end(segmentId: number): Promise<SourcePosition | undefined> {
    const { client, subscription, topics } = this.place;
    const topic = await topics.of(segmentId);
    if (topic === undefined) return undefined;
    return entryAt(await lastPositionOf(client, topic, subscription));
  }

  async whileIdle(signal: AbortSignal): Promise<void> {
    const { requests, subscription, topics } = this.place;
    await requests.whileIdle?.(subscription, [...(await topics.all()).values()], signal);
  }

  async move(segmentId: number, position: SourcePosition): Promise<void> {
    this.wanted.set(segmentId, position);
    const consumer = await this.consumerOf(segmentId);
    // We cannot advance this segment's pin while another process is connected to it. The position is remembered, and applied once
    // that process has disconnected.
    if (consumer === undefined) return;
    const from = this.seen.get(segmentId) ?? (await this.position(segmentId));
    if (from !== undefined && comparePositions(from, position) >= 0) return this.release();
    const { ledgerId, entryId } = position;
    const answer = await consumer.ackAnswered('cumulative', [{ ledgerId, entryId }]);
    if (answer.type !== 'answered') throw new Error(`the pin was not moved: ${reasonOf(answer)}`);
    this.seen.set(segmentId, position);
    await this.release();
  }

  async remove(): Promise<void> {
    await this.close();
    const { subscription, topics, requests } = this.place;
    await requests.deleteSubscription(subscription, await topics.legacy());
  }

  /** Closes the consumers of this process. The subscription is kept. */
  async close(): Promise<void> {
    this.isClosed = true;
    for (const retry of this.retries.values()) retry.abort();
    this.retries.clear();
    const opened = [...this.consumers.values()];
    this.consumers.clear();
    for (const subscribed of await Promise.all(opened)) {
      if (subscribed.type === 'subscribed') await subscribed.consumer.close();
    }
  }

  private async ensureOnTopic(): Promise<OpenFailure | undefined> {
    this.ensured ??= this.place.requests.ensureSubscription(this.place.subscription);
    const { ensured } = this;
    try {
      await ensured;
      return undefined;
    } catch (error) {
      if (this.ensured === ensured) this.ensured = undefined;
      const isUnauthorized = error instanceof RequestError && error.type === 'unauthorized';
      return { type: isUnauthorized ? 'unauthorized' : 'unavailable', reason: messageOf(error) };
    }
  }

  /**
   * Returns the exclusive consumer that advances a segment's pin; undefined if another process is connected to the pin. Rejects
   * if the consumer cannot be opened for any other reason.
   */
  private async consumerOf(segmentId: number): Promise<Consumer | undefined> {
    const topic = await this.place.topics.of(segmentId);
    if (topic === undefined) throw new Error(`segment ${segmentId} is not in the layout`);
    const opened = await this.open(segmentId, topic);
    if (opened.type === 'subscribed') return opened.consumer;
    if (isTaken(opened)) return undefined;
    throw new Error(`the pin of segment ${segmentId} cannot be had: ${reasonOf(opened)}`);
  }

  private open(segmentId: number, topic: string): Promise<Subscribed> {
    if (this.isClosed) return Promise.resolve({ type: 'unreachable', reason: 'the remote is closed' });
    const opened = this.consumers.get(segmentId) ?? this.subscribe(segmentId, topic);
    this.consumers.set(segmentId, opened);
    return opened;
  }

  private async subscribe(segmentId: number, topic: string): Promise<Subscribed> {
    const { client, subscription, topics } = this.place;
    this.retries.get(segmentId)?.abort();
    this.retries.delete(segmentId);
    const lost = (retryMs: number) => {
      this.consumers.delete(segmentId);
      this.retryLater(segmentId, topic, retryMs);
    };
    const subscribed = await client.subscribe(
      { topic, subscription, durable: true },
      { onEntry: () => undefined, onClosed: () => lost(CLOSED_RETRY_MS) },
    );
    if (subscribed.type === 'subscribed') {
      const { consumer } = subscribed;
      const reason = await topics.whyReplaced();
      if (reason === undefined) return { type: 'subscribed', consumer };
      lost(REFUSED_RETRY_MS);
      await consumer.close();
      return { type: 'unreachable', reason };
    }
    const isGone = subscribed.type === 'refused' && subscribed.code === SERVER_ERROR.topicNotFound;
    if (!isGone) {
      lost(isTaken(subscribed) ? TAKEN_RETRY_MS : REFUSED_RETRY_MS);
      return subscribed;
    }
    this.consumers.delete(segmentId);
    // The segment's Pulsar topic was not found. Make the next attempt repeat the topic-level request that creates the pin.
    this.ensured = undefined;
    return subscribed;
  }

  private retryLater(segmentId: number, topic: string, ms: number): void {
    if (this.isClosed) return;
    const retry = new AbortController();
    this.retries.set(segmentId, retry);
    void this.place.clock.sleep(ms, retry.signal).then(
      () => {
        if (!retry.signal.aborted) void this.resume(segmentId, topic);
      },
      () => undefined,
    );
  }

  /** Reconnects to a segment's pin, and advances the pin to the latest requested position. */
  private async resume(segmentId: number, topic: string): Promise<void> {
    const { type } = await this.open(segmentId, topic);
    const position = this.wanted.get(segmentId);
    if (type !== 'subscribed' || position === undefined) return this.release();
    // Ignore a failure to advance the pin: after a lost connection, the pin's consumer reconnects and retries.
    await this.move(segmentId, position).catch(() => undefined);
  }
}
