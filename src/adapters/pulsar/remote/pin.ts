/**
 * The pin: a subscription that retains entries on the remote until they have been read back. On each segment, an
 * exclusive consumer advances the pin. This consumer receives no entries, but stays connected so that the subscription does not
 * expire. The consumer is closed once its segment is sealed and fully acknowledged.
 *
 * The pin starts at the end of each segment. At the first entry, all that the topic retains would count against its backlog quota.
 */

import { comparePositions } from '../../../core/dedup/index.js';
import type { SourcePosition } from '../../../core/entry/index.js';
import { messageOf } from '../../../core/errors.js';
import { allEnded, orUndefined } from '../../../platform/index.js';
import type { Clock, RemotePin } from '../../../ports/index.js';
import { type Consumer, isTaken, type PulsarClient, type Refusal, reasonOf, SERVER_ERROR } from '../protocol/index.js';
import { entryAt, keeps, lastEntryOf, lastPositionOf } from '../reading/index.js';
import type { SegmentTopics } from '../topic/index.js';
import { RequestError, type TopicRequests } from '../topic/index.js';
import { type OpenFailure, openFailure } from './failures.js';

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
/** How long another process may keep trying to delete the pin. */
const RELEASING_MS = 10_000;
/** A released pin is deleted again after this time, because another process may have created it and then crashed. */
const RELEASED_MS = 3_600_000;

type Subscribed = { readonly type: 'subscribed'; readonly consumer: Consumer } | Refusal;

/** An active segment may lack the pin, so the request to the topic must wait. */
class NotSubscribed extends Error {
  constructor(readonly refusal: Refusal) {
    super(reasonOf(refusal));
  }
}

export class TopicPin implements RemotePin {
  private ensured: Promise<void> | undefined;
  /** The open consumers of this process, by segment id. */
  private readonly consumers = new Map<number, Promise<Subscribed>>();
  /** The scheduled retries for opening a consumer, by segment id. */
  private readonly retries = new Map<number, AbortController>();
  private readonly seen = new Map<number, SourcePosition>();
  /** The latest requested pin position, by segment id. It is applied when this process connects to the pin again. */
  private readonly wanted = new Map<number, SourcePosition>();
  /** The sealed segments whose pins have reached the end, or that cannot get one. */
  private readonly finished = new Set<number>();
  private isClosed = false;
  /** Another process may have released the pin just as this one began to use it. So a move after this time creates it once more. */
  private repeatAtMs: number | undefined;
  /** The number of producers that are open or opening, and the number of all that ever were. */
  private readonly holders = { now: 0, ever: 0 };
  private releasing: Promise<unknown> = Promise.resolve();
  /** When this process deleted the pin; undefined if it has used the pin since. */
  private releasedAtMs: number | undefined;

  constructor(private readonly place: PinPlace) {}

  /** Keeps this process from releasing the pin until the returned function is called. */
  hold(): () => void {
    this.holders.now++;
    this.holders.ever++;
    return () => void this.holders.now--;
  }

  /** Creates the pin on a segment, if needed, before entries are sent. Returns the failure, or undefined on success. */
  async ensure(segmentId: number, topic: string): Promise<OpenFailure | undefined> {
    const failure = await this.ensureOnTopic();
    if (failure !== undefined) return failure;
    this.repeatAtMs ??= this.place.clock.now() + RELEASING_MS;
    const opened = await this.open(segmentId, topic);
    if (opened.type === 'subscribed' || isTaken(opened)) return undefined;
    // The request to the topic creates what the segment lacks, so the next attempt repeats it.
    if (isMissing(opened)) this.ensured = undefined;
    return openFailure(opened);
  }

  async release(isUnused: () => Promise<boolean>): Promise<boolean> {
    const { clock, requests, subscription } = this.place;
    if (this.releasedAtMs !== undefined && clock.now() - this.releasedAtMs < RELEASED_MS) return true;
    const { now, ever } = this.holders;
    if (now > 0 || !(await isUnused()) || this.holders.ever !== ever) return false;
    const { ensured } = this;
    this.ensured = undefined;
    const deleting = Promise.allSettled([ensured]).then(async () => {
      await this.disconnect();
      // Brokers log an error if a subscription that does not exist is deleted.
      if (await requests.hasSubscription(subscription)) await this.delete();
      this.releasedAtMs = clock.now();
    });
    this.releasing = deleting.catch(() => undefined);
    await deleting;
    return true;
  }

  async retains(segmentId: number, position: SourcePosition): Promise<boolean> {
    const { client, subscription } = this.place;
    return keeps({ client, topic: await this.topicOf(segmentId), readerName: subscription }, position);
  }

  /**
   * Closes the pin's consumers on sealed, fully acknowledged segments. Deleting a topic leaves behind any segment that has a
   * connected consumer. A new topic with the same name would then reuse that sealed segment, and could not write to it.
   */
  async closeSealed(): Promise<void> {
    if (this.consumers.size === 0) return;
    for (const [segmentId] of await this.place.topics.all('sealed').catch(() => [])) {
      const subscribing = this.consumers.get(segmentId);
      const opened = await subscribing;
      if (opened?.type !== 'subscribed') continue;
      const answer = await opened.consumer.lastMessageId();
      if (answer.type !== 'answered') continue;
      const { last, markDelete } = answer;
      const isDone = last === undefined || (markDelete !== undefined && comparePositions(markDelete, last) >= 0);
      // A concurrent call may have closed or replaced this consumer while we waited for the broker.
      if (!isDone || this.consumers.get(segmentId) !== subscribing) continue;
      this.consumers.delete(segmentId);
      this.finished.add(segmentId);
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
    const isSealed = (await topics.load()).segments.get(segmentId)?.state === 'sealed';
    return entryAt(await (isSealed ? lastEntryOf : lastPositionOf)(client, topic, subscription));
  }

  async whileIdle(signal: AbortSignal): Promise<void> {
    const { requests, subscription, topics } = this.place;
    await requests.whileIdle?.(subscription, [...(await topics.all()).values()], signal);
  }

  async move(segmentId: number, position: SourcePosition): Promise<void> {
    this.wanted.set(segmentId, position);
    if (this.repeatAtMs !== undefined && this.repeatAtMs <= this.place.clock.now()) {
      this.repeatAtMs = undefined;
      this.ensured = undefined;
    }
    const consumer = await this.consumerOf(segmentId);
    // We cannot advance this segment's pin while another process is connected to it. The position is remembered, and applied once
    // that process has disconnected.
    if (consumer === undefined) return;
    const from = this.seen.get(segmentId) ?? (await this.position(segmentId));
    if (from !== undefined && comparePositions(from, position) >= 0) return this.closeSealed();
    const { ledgerId, entryId } = position;
    const answer = await consumer.ackAnswered('cumulative', [{ ledgerId, entryId }]);
    if (answer.type !== 'answered') throw new Error(`the pin was not moved: ${reasonOf(answer)}`);
    this.seen.set(segmentId, position);
    await this.closeSealed();
  }

  /** Call this when the layout has gone back in time. Sealed segments may be active again, and the topic may lack the pin. */
  wentBack(): void {
    this.ensured = undefined;
    for (const known of [this.wanted, this.seen, this.finished]) known.clear();
  }

  async remove(): Promise<void> {
    await this.close();
    await this.delete();
  }

  /** Closes the consumers of this process. The subscription is kept. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.disconnect();
  }

  private async delete(): Promise<void> {
    const { subscription, topics, requests } = this.place;
    await requests.deleteSubscription(subscription, await topics.legacy());
  }

  private async disconnect(): Promise<void> {
    const opening = [...this.consumers.values()];
    this.consumers.clear();
    for (const subscribed of await Promise.all(opening)) {
      if (subscribed.type === 'subscribed') await subscribed.consumer.close();
    }
    for (const retry of this.retries.values()) retry.abort();
    for (const known of [this.retries, this.wanted, this.seen, this.finished]) known.clear();
  }

  /**
   * Subscribes to each segment, and then to the topic, which extends the pin to future segments. The subscription on the topic does
   * not reach sealed and legacy segments, and would begin at the first entry of the others.
   */
  private async create(): Promise<void> {
    const { requests, subscription, topics } = this.place;
    await this.releasing;
    if (this.isClosed) throw new Error('the remote is closed');
    this.releasedAtMs = undefined;
    const segments = [...(await topics.all())].filter(([segmentId]) => !this.finished.has(segmentId));
    const sealed = await topics.all('sealed');
    const ends = await allEnded(
      segments.map(async ([segmentId, topic]) => {
        const opened = await this.open(segmentId, topic);
        if (opened.type === 'subscribed' || isTaken(opened)) return undefined;
        if (isMissing(opened)) return orUndefined(() => this.end(segmentId));
        if (sealed.has(segmentId)) return undefined;
        throw new NotSubscribed(opened);
      }),
    );
    await requests.ensureSubscription(subscription);
    // If consumers may not create subscriptions, the request has created the pin at the first entry.
    for (const [i, [segmentId, topic]] of segments.entries()) {
      const end = ends[i];
      if (end === undefined) continue;
      const opened = await this.open(segmentId, topic);
      if (opened.type === 'subscribed') await opened.consumer.ackAnswered('cumulative', [end]);
      else if (isMissing(opened)) this.finished.add(segmentId);
    }
    await this.closeSealed();
  }

  private async ensureOnTopic(): Promise<OpenFailure | undefined> {
    this.ensured ??= this.create();
    const { ensured } = this;
    try {
      await ensured;
      return undefined;
    } catch (error) {
      if (this.ensured === ensured) this.ensured = undefined;
      if (error instanceof NotSubscribed) return openFailure(error.refusal);
      const isUnauthorized = error instanceof RequestError && error.type === 'unauthorized';
      return { type: isUnauthorized ? 'unauthorized' : 'unavailable', reason: messageOf(error) };
    }
  }

  /**
   * Returns the exclusive consumer that advances a segment's pin; undefined if another process is connected to the pin, or if
   * the segment cannot get the pin. Rejects if the consumer cannot be opened for any other reason.
   */
  private async consumerOf(segmentId: number): Promise<Consumer | undefined> {
    const topic = await this.topicOf(segmentId);
    const failure = await this.ensureOnTopic();
    if (failure !== undefined) throw new Error(`the pin cannot be created: ${failure.reason}`);
    const opened = await this.open(segmentId, topic);
    if (opened.type === 'subscribed') return opened.consumer;
    if (isTaken(opened) || isMissing(opened)) return undefined;
    throw new Error(`the pin of segment ${segmentId} cannot be had: ${reasonOf(opened)}`);
  }

  private async topicOf(segmentId: number): Promise<string> {
    const topic = await this.place.topics.of(segmentId);
    if (topic === undefined) throw new Error(`segment ${segmentId} is not in the layout`);
    return topic;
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
    // The broker may come back from a backup. The known positions would then acknowledge other entries.
    const closed = () => {
      this.seen.delete(segmentId);
      this.wanted.delete(segmentId);
      lost(CLOSED_RETRY_MS);
    };
    const subscribed = await client.subscribe(
      { topic, subscription, durable: true, startsAtEnd: true },
      { onEntry: () => undefined, onClosed: closed },
    );
    if (subscribed.type === 'subscribed') {
      const { consumer } = subscribed;
      const reason = await topics.whyReplaced();
      if (reason === undefined) return { type: 'subscribed', consumer };
      lost(REFUSED_RETRY_MS);
      await consumer.close();
      return { type: 'unreachable', reason };
    }
    if (!isMissing(subscribed)) {
      lost(isTaken(subscribed) ? TAKEN_RETRY_MS : REFUSED_RETRY_MS);
      return subscribed;
    }
    this.consumers.delete(segmentId);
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
    if (type !== 'subscribed' || position === undefined) return this.closeSealed();
    // Ignore a failure to advance the pin: after a lost connection, the pin's consumer reconnects and retries.
    await this.move(segmentId, position).catch(() => undefined);
  }
}

/** True if a segment lacks its Pulsar topic, or lacks the pin in a namespace where consumers cannot create subscriptions. */
function isMissing(refusal: Refusal): boolean {
  const { topicNotFound, subscriptionNotFound } = SERVER_ERROR;
  return refusal.type === 'refused' && (refusal.code === topicNotFound || refusal.code === subscriptionNotFound);
}
