/**
 * A topic of a Pulsar cluster as the source of replication to one remote. First, the subscription is created on the topic, so
 * that sealed segments keep unacknowledged entries. Then an exclusive consumer is opened on each segment that this process
 * replicates.
 */

import type { SourcePosition } from '../../../core/entry/index.js';
import { checkInteger, IsthmusError, messageOf, show } from '../../../core/errors.js';
import type { Layout } from '../../../core/layout/index.js';
import { systemClock } from '../../../platform/index.js';
import type { Clock, EntrySource, LayoutReader, SegmentClaim } from '../../../ports/index.js';
import { type PulsarClient, type Refusal, reasonOf, SERVER_ERROR } from '../protocol/index.js';
import { SegmentTopics } from '../remote/segment-topics.js';
import type { TopicRequests } from '../requests.js';
import type { Members } from '../state/index.js';
import { Claims, type SegmentKind } from './claims.js';
import { entryAt, isAfter, LAST_ID } from './positions.js';
import { lockSegment, SegmentLock } from './segment-lock.js';

export interface PulsarSourceOptions {
  /** A client of the source cluster, with the right to consume. */
  readonly client: PulsarClient;
  /** The name of the source cluster, which is written into every copied entry. */
  readonly cluster: string;
  /** The name of the topic, `topic://tenant/namespace/name`. */
  readonly topic: string;
  /**
   * The name of the subscription, for example `isthmus.<remote>`. All processes must use the same one, and each remote needs
   * its own. Names with `pulsar.repl.` are not allowed, because brokers use them.
   */
  readonly subscription: string;
  /** Sends requests to the admin REST. Create it with `topicRequests`. */
  readonly requests: TopicRequests;
  readonly layouts: LayoutReader;
  /** The processes among which the topic's segments are divided. If omitted, this process claims every unowned segment. */
  readonly members?: Members;
  /** Prefetch limit per segment, in bytes; default 16 MiB. Twice as much can be buffered if the message size suddenly grows. */
  readonly bufferBytes?: number;
  /**
   * Called with the reason when a segment cannot be claimed, and with `undefined` when that reason no longer applies. A segment
   * that is simply owned by another process is not reported.
   */
  readonly onRefused?: (segmentId: number, reason: string | undefined) => void;
  readonly clock?: Clock;
}

/** A Pulsar topic from which a replicator reads entries. Call `close` after the replicator has stopped. */
export interface PulsarSource extends EntrySource {
  claim(segmentId: number, signal: AbortSignal): Promise<SegmentClaim>;
  close(): Promise<void>;
}

/** Creates the source for a replicator. Throws `invalidArgument` for invalid options. */
export function pulsarSource(options: PulsarSourceOptions): PulsarSource {
  const { subscription, bufferBytes = 16 * 1024 * 1024 } = options;
  if (subscription === '' || subscription.startsWith('pulsar.repl.')) {
    throw new IsthmusError('invalidArgument', `subscription ${show(subscription)}: not empty, and not pulsar.repl.*`);
  }
  checkInteger('bufferBytes', bufferBytes, 1);
  return new TopicSource({ clock: systemClock, ...options, bufferBytes });
}

type Resolved = PulsarSourceOptions & Required<Pick<PulsarSourceOptions, 'bufferBytes' | 'clock'>>;

class TopicSource implements PulsarSource {
  readonly cluster: string;
  private readonly topics: SegmentTopics;
  private readonly claims: Claims;
  private readonly unlisten: (() => void) | undefined;
  private layout: Layout | undefined;
  private subscribing: Promise<void> | undefined;
  /** The exclusive consumers by segment id. Used only when this process replicates the topic alone. */
  private readonly locks = new Map<number, Promise<SegmentLock>>();
  private isSharing = false;
  private isReleased = false;

  constructor(private readonly options: Resolved) {
    const { cluster, topic, layouts, clock, members, onRefused = () => undefined } = options;
    this.cluster = cluster;
    this.topics = new SegmentTopics(topic, layouts);
    this.claims = new Claims({
      clock,
      members,
      kindOf: (segmentId) => this.kindOf(segmentId),
      count: (kind) => this.count(kind),
      lockSegment: (segmentId) => this.lockSegment(segmentId),
      onRefused,
    });
    this.unlisten = members?.onChange(() => this.claims.rebalance());
  }

  identity(): Promise<string | undefined> {
    return this.options.requests.identity();
  }

  async *layouts(signal: AbortSignal): AsyncIterable<Layout> {
    await this.subscribed();
    for await (const layout of this.options.layouts.watch(signal)) {
      this.layout = layout;
      this.topics.told = layout;
      this.claims.rebalance();
      yield layout;
    }
  }

  async claim(segmentId: number, signal: AbortSignal): Promise<SegmentClaim> {
    this.isSharing = true;
    return this.claims.claim(segmentId, signal);
  }

  /** Returns a segment's last position. With broker transactions it may lag, but never behind what this process has read. */
  async lastPosition(segmentId: number): Promise<SourcePosition | undefined> {
    const lock = await this.lock(segmentId);
    const last = await lock.lastPosition();
    if (last === undefined || last.entryId >= 0n) return entryAt(last);
    // The newest ledger is empty, so the broker does not report the position of the last entry. Return an upper bound (the
    // highest possible position in the previous ledger), or undefined if all entries are acknowledged.
    const cursor = await lock.markDelete();
    return isAfter(last, cursor) ? { ledgerId: last.ledgerId - 1n, entryId: LAST_ID } : undefined;
  }

  async acknowledged(segmentId: number): Promise<SourcePosition | undefined> {
    return entryAt(await (await this.lock(segmentId)).markDelete());
  }

  async backlog(segmentId: number): Promise<number> {
    const lock = this.claims.lock(segmentId) ?? (await this.locks.get(segmentId));
    await lock?.passMarkers();
    return this.options.requests.backlog(this.options.subscription, segmentId);
  }

  async whileIdle(signal: AbortSignal): Promise<void> {
    const { requests, subscription } = this.options;
    await requests.whileIdle?.(subscription, [...(await this.topics.all()).values()], signal);
  }

  async read(...[segmentId, after, options]: Parameters<EntrySource['read']>): ReturnType<EntrySource['read']> {
    options.signal.throwIfAborted();
    const lock = await this.lock(segmentId);
    const result = await lock.feed.read(after, options);
    const last = result.entries.at(-1);
    if (last !== undefined) lock.handedOut(last.position);
    if (result.ended) await lock.passMarkers();
    return result;
  }

  async acknowledge(segmentId: number, position: SourcePosition): Promise<void> {
    await (await this.lock(segmentId)).acknowledge(position);
  }

  async release(): Promise<void> {
    this.isReleased = true;
    await this.close();
    const { requests, subscription } = this.options;
    await requests.deleteSubscription(subscription, await this.topics.legacy());
  }

  async close(): Promise<void> {
    this.unlisten?.();
    const locks = await Promise.allSettled(this.locks.values());
    this.locks.clear();
    const open = locks.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    await Promise.all([this.claims.close(), ...open.map((lock) => lock.close())]);
  }

  /** Creates the subscription on the topic once. After a failure, the next call tries again. */
  private subscribed(): Promise<void> {
    this.subscribing ??= this.subscribe().catch((error: unknown) => {
      this.subscribing = undefined;
      throw error;
    });
    return this.subscribing;
  }

  private async subscribe(): Promise<void> {
    const { requests, subscription } = this.options;
    await requests.ensureSubscription(subscription);
    // Delete the temporary subscription left by a crash during subscription setup. It would retain all entries forever.
    if (await requests.hasSubscription(this.startMark)) await this.removeStartMark();
  }

  /**
   * Creates the replication subscription at the latest position of every segment. A temporary subscription serves as an "in
   * progress" flag. After a crash, the next call sees this flag and finishes the remaining segments.
   */
  async startAtEnd(): Promise<void> {
    const { requests, subscription } = this.options;
    const { startMark } = this;
    if ((await requests.hasSubscription(subscription)) && !(await requests.hasSubscription(startMark))) return;
    await requests.ensureSubscription(startMark);
    for (const [segmentId, topic] of await this.topics.all()) await this.subscribeAtEnd(segmentId, topic);
    await requests.ensureSubscription(subscription);
    await this.removeStartMark();
  }

  private get startMark(): string {
    return `${this.options.subscription}.starting`;
  }

  private async removeStartMark(): Promise<void> {
    await this.options.requests.deleteSubscription(this.startMark, await this.topics.legacy());
  }

  /** Creates the subscription at the end of a segment. If it already exists there, it keeps its position. */
  private async subscribeAtEnd(segmentId: number, topic: string): Promise<void> {
    const { client, subscription } = this.options;
    const events = { onEntry: () => undefined, onClosed: () => undefined };
    const result = await client.subscribe({ topic, subscription, durable: true, startsAtEnd: true }, events);
    if (result.type === 'subscribed') return result.consumer.close();
    const isLocked = result.type === 'refused' && result.code === SERVER_ERROR.consumerBusy;
    if (!isLocked) throw new Error(`segment ${segmentId}: ${reasonOf(result)}`);
  }

  /**
   * Returns this process's exclusive consumer on a segment. If several processes replicate the topic, the segment must already be
   * claimed. In single-process mode, the consumer is opened on first use.
   */
  private async lock(segmentId: number): Promise<SegmentLock> {
    const claimed = this.claims.lock(segmentId);
    if (claimed !== undefined) return claimed;
    if (this.isSharing) throw new Error(`segment ${segmentId} is not claimed by this process`);
    let locking = this.locks.get(segmentId);
    if (locking === undefined) {
      locking = this.takeAlone(segmentId);
      this.locks.set(segmentId, locking);
      locking.catch(() => this.locks.delete(segmentId));
    }
    return locking;
  }

  private async takeAlone(segmentId: number): Promise<SegmentLock> {
    const lock = await this.lockSegment(segmentId);
    if (!(lock instanceof SegmentLock)) throw new Error(`segment ${segmentId}: ${reasonOf(lock)}`);
    void lock.lost.then(() => {
      this.locks.delete(segmentId);
      return lock.close();
    });
    return lock;
  }

  private async lockSegment(segmentId: number): Promise<SegmentLock | Refusal> {
    if (this.isReleased) throw new Error('the subscription was released');
    const { client, clock, subscription, bufferBytes } = this.options;
    try {
      await this.subscribed();
      const topic = await this.topicOf(segmentId);
      const readerName = `${subscription}.read`;
      const options = { client, clock, topic, subscription, readerName, bufferBytes };
      let taken = await lockSegment(options);
      if (isMissing(taken)) {
        await this.options.requests.ensureSubscription(subscription);
        taken = await lockSegment(options);
      }
      if (!(taken instanceof SegmentLock)) return taken;
      const reason = await this.topics.whyReplaced();
      if (reason === undefined) return taken;
      await taken.close();
      return { type: 'unreachable', reason };
    } catch (error) {
      return { type: 'unreachable', reason: messageOf(error) };
    }
  }

  private async topicOf(segmentId: number): Promise<string> {
    const topic = await this.topics.of(segmentId);
    if (topic === undefined) throw new Error(`segment ${segmentId} is not in the layout`);
    return topic;
  }

  private kindOf(segmentId: number): SegmentKind {
    return this.layout?.segments.get(segmentId)?.state === 'active' ? 'active' : 'sealed';
  }

  private count(kind: SegmentKind): number {
    const { size = 0 } = this.layout?.segments ?? {};
    const active = this.layout?.active.length ?? 0;
    return kind === 'active' ? active : size - active;
  }
}

/** True if a segment is in the layout, but the topic that stores its entries does not exist. */
function isMissing(taken: SegmentLock | Refusal): boolean {
  return !(taken instanceof SegmentLock) && taken.type === 'refused' && taken.code === SERVER_ERROR.topicNotFound;
}
