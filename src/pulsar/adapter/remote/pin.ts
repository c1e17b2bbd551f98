/**
 * The pin: a subscription that retains entries on the remote until they have been read back. This code creates, moves and deletes
 * it. It remembers no position: the broker knows where the pin is, and the runtime knows where it should be.
 */
import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { allEnded, orUndefined } from '../../../platform/index.js';
import type { DiscardRule } from '../../../supervisor/core/replication/index.js';
import type { RemotePin } from '../../../supervisor/ports/index.js';
import { type Consumer, type EntryPosition, isTaken, type Refusal, reasonOf } from '../protocol/index.js';
import { boundAt, deletedUpTo, entryAt, entryUpTo, keeps, lastPositionOf } from '../reading/index.js';
import { RequestError, type TopicRequests } from '../topic/index.js';
import { type OpenFailure, openFailure } from './failures.js';
import { isMissing, PinConsumers, type PinPlace } from './pin-consumers.js';

/** How long another process may keep trying to delete the pin. */
const RELEASING_MS = 10_000;
/**
 * A released pin is deleted again after this time, because a process that then crashes can bring it back. So can a restore, which
 * also ends the connections.
 */
const RELEASED_MS = 300_000;

/** An active segment may lack the pin, so the request to the topic must wait. */
class NotSubscribed extends Error {
  constructor(readonly refusal: Refusal) {
    super(reasonOf(refusal));
  }
}

interface Pinned {
  readonly type: 'pinned';
  /** Resolves with the failure, or with undefined on success. */
  readonly registered: Promise<OpenFailure | undefined>;
}

interface Release {
  readonly atMs: number;
  /** The count of lost connections before the deletion. */
  readonly lost: number | undefined;
  /** The newest segment before the deletion. A segment that was being created has inherited the pin, and the deletion has missed it. */
  readonly newestId: number;
}

export class TopicPin implements RemotePin {
  readonly consumers: PinConsumers;
  /** The segments for which `end` was called before. */
  private readonly asked = new Set<number>();
  private ensured: Promise<void> | undefined;
  /** Resolves if the latest `create` has subscribed to each segment, so that only the request to the topic is left. */
  private onAllSegments = Promise.withResolvers<undefined>();
  /** Another process may have released the pin just as this one began to use it. So a move after this time creates it once more. */
  private repeatAtMs: number | undefined;
  /** The number of producers that are open or opening, and the number of all that ever were. */
  private readonly holders = { now: 0, ever: 0 };
  private usedAtMs = Number.NEGATIVE_INFINITY;
  private releasing: Promise<unknown> = Promise.resolve();
  /** Undefined if this process has used the pin since it deleted it. */
  private released: Release | undefined;

  constructor(
    private readonly place: PinPlace & { readonly requests: TopicRequests },
    readonly discardRules: (backlogBytes: number) => Promise<readonly DiscardRule[]>,
  ) {
    this.consumers = new PinConsumers(place);
  }

  /** Keeps this process from releasing the pin until the returned function is called. */
  hold(): () => void {
    this.use();
    this.holders.now++;
    this.holders.ever++;
    let isHeld = true;
    return () => {
      if (!isHeld) return;
      this.use();
      this.holders.now--;
      isHeld = false;
    };
  }

  /** While this process did not need the pin, another one may have released it. So the first use after a pause creates it again. */
  private use(): void {
    const nowMs = this.place.clock.now();
    if (this.holders.now === 0 && nowMs - this.usedAtMs > RELEASING_MS) this.ensured = undefined;
    this.usedAtMs = nowMs;
  }

  /** Creates the pin on a segment, if needed. Entries may be sent only after it is also `registered` on the topic. */
  async ensure(segmentId: number, topic: string): Promise<OpenFailure | Pinned> {
    const registered = this.ensureOnTopic().then((failure) => {
      if (failure === undefined) this.repeatAtMs ??= this.place.clock.now() + RELEASING_MS;
      return failure;
    });
    const failure = await Promise.race([registered, this.onAllSegments.promise]);
    if (failure !== undefined) return failure;
    const opened = await this.consumers.open(segmentId, topic);
    if (opened.type === 'subscribed' || isTaken(opened)) return { type: 'pinned', registered };
    await registered;
    // The request to the topic creates what the segment lacks, so the next attempt repeats it.
    if (isMissing(opened)) this.ensured = undefined;
    return openFailure(opened);
  }

  async release(isUnused: () => Promise<boolean>): Promise<boolean> {
    const { client, clock, requests, subscription, topics } = this.place;
    const newestId = Math.max(...(await topics.all()).keys());
    const [released, lost] = [this.released, client.lostConnections?.()];
    const isUnchanged = released !== undefined && released.lost === lost && released.newestId === newestId;
    if (isUnchanged && clock.now() - released.atMs < RELEASED_MS) return true;
    const { now, ever } = this.holders;
    if (now > 0 || !(await isUnused()) || this.holders.ever !== ever) return false;
    const { ensured } = this;
    this.ensured = undefined;
    const deleting = Promise.allSettled([ensured]).then(async () => {
      const wasConnected = await this.consumers.disconnect();
      // Brokers log an error if a subscription that does not exist is deleted.
      if (wasConnected || (await requests.hasSubscription(subscription))) await this.delete();
      this.released = { atMs: clock.now(), lost, newestId };
    });
    this.releasing = deleting.catch(() => undefined);
    await deleting;
    return true;
  }

  async retains(segmentId: number, position: SourcePosition): Promise<boolean> {
    const { client, subscription } = this.place;
    return keeps({ client, topic: await this.place.topics.required(segmentId), readerName: subscription }, position);
  }

  async position(segmentId: number): Promise<SourcePosition | undefined> {
    this.use();
    const consumer = await this.consumerOf(segmentId);
    // Another process is connected to the pin, so report the pin's position as unknown. This is safe: the other process never
    // advances the pin past entries that still have to be read back.
    // The entry id -1 is ambiguous: the pin is at the start of the segment, or at the end of a deleted ledger.
    return consumer && entryAt(await positionOf(consumer));
  }

  offer(): Promise<void> {
    return this.consumers.offer();
  }

  isDisconnected(segmentId: number): boolean {
    return this.consumers.retries.has(segmentId);
  }

  async end(segmentId: number): Promise<SourcePosition | undefined> {
    const { client, subscription, topics } = this.place;
    const topic = await topics.of(segmentId);
    if (topic === undefined) return undefined;
    const place = { client, topic, readerName: subscription };
    // A first send waits for the first answer, and the segment is often empty then. So that needs no further round trip.
    const deleting = this.asked.has(segmentId) ? undefined : deletedUpTo(place);
    this.asked.add(segmentId);
    const [last, deleted] = await Promise.all([lastPositionOf(client, topic, subscription), deleting]);
    if (deleting !== undefined && hasReached(deleted, boundAt(last))) return entryAt(last);
    // A segment can be terminated at an empty ledger while the layout still calls it active.
    return entryUpTo(place, last);
  }

  async move(segmentId: number, position: SourcePosition): Promise<void> {
    if (this.repeatAtMs !== undefined && this.repeatAtMs <= this.place.clock.now()) {
      this.repeatAtMs = undefined;
      this.ensured = undefined;
    }
    const consumer = await this.consumerOf(segmentId);
    if (consumer === undefined) return;
    // A broker refuses a position that the pin has passed, as it has at the start of a later ledger.
    if (!hasReached(boundAt(await orUndefined(() => positionOf(consumer))), position)) {
      const { ledgerId, entryId } = position;
      const answer = await consumer.ackAnswered('cumulative', [{ ledgerId, entryId }]);
      if (answer.type !== 'answered') throw new Error(`the pin was not moved: ${reasonOf(answer)}`);
    }
    await this.consumers.closeSealed();
  }

  /** Call this when the layout has gone back in time. Sealed segments may be active again, and the topic may lack the pin. */
  wentBack(): void {
    this.ensured = undefined;
    this.consumers.finished.clear();
  }

  async remove(): Promise<void> {
    await this.close();
    await this.delete();
  }

  /** Closes the consumers of this process. The subscription is kept. */
  async close(): Promise<void> {
    this.consumers.isClosed = true;
    await this.consumers.disconnect();
  }

  private async delete(): Promise<void> {
    const { subscription, topics, requests } = this.place;
    await requests.deleteSubscription(subscription, await topics.legacy());
  }

  /**
   * Subscribes to each segment, and then to the topic, which extends the pin to future segments. The subscription on the topic does
   * not reach sealed and legacy segments, and would begin at the first entry of the others.
   */
  private async create(): Promise<void> {
    const { requests, subscription, topics } = this.place;
    const onAllSegments = Promise.withResolvers<undefined>();
    this.onAllSegments = onAllSegments;
    let isMissingOnAny = false;
    await this.releasing;
    if (this.consumers.isClosed) throw new Error('the remote is closed');
    this.released = undefined;
    const segments = [...(await topics.all())].filter(([segmentId]) => !this.consumers.finished.has(segmentId));
    const sealed = await topics.all('sealed');
    const checking = orUndefined(async () => requests.checkAhead?.(subscription));
    const ends = await allEnded(
      segments.map(async ([segmentId, topic]) => {
        const opened = await this.consumers.open(segmentId, topic);
        if (opened.type === 'subscribed' || isTaken(opened)) return undefined;
        isMissingOnAny ||= isMissing(opened);
        if (isMissing(opened)) return orUndefined(() => this.end(segmentId));
        if (sealed.has(segmentId)) return undefined;
        throw new NotSubscribed(opened);
      }),
    );
    if (!isMissingOnAny) onAllSegments.resolve(undefined);
    await ((await checking)?.() ?? requests.ensureSubscription(subscription));
    // If consumers may not create subscriptions, the request has created the pin at the first entry.
    for (const [i, [segmentId, topic]] of segments.entries()) {
      const end = ends[i];
      if (end === undefined) continue;
      const opened = await this.consumers.open(segmentId, topic);
      if (opened.type === 'subscribed') await opened.consumer.ackAnswered('cumulative', [end]);
      else if (isMissing(opened)) this.consumers.finished.add(segmentId);
    }
    await this.consumers.closeSealed();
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
    const topic = await this.place.topics.required(segmentId);
    const failure = await this.ensureOnTopic();
    if (failure !== undefined) throw new Error(`the pin cannot be created: ${failure.reason}`);
    const opened = await this.consumers.open(segmentId, topic);
    if (opened.type === 'subscribed') return opened.consumer;
    if (isTaken(opened) || isMissing(opened)) return undefined;
    throw new Error(`the pin of segment ${segmentId} cannot be had: ${reasonOf(opened)}`);
  }
}

async function positionOf(consumer: Consumer): Promise<EntryPosition | undefined> {
  const answer = await consumer.lastMessageId();
  if (answer.type !== 'answered') throw new Error(`the position of the pin is not known: ${reasonOf(answer)}`);
  return answer.markDelete;
}
