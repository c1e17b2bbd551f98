/**
 * The replicator's subscription on a source topic. Brokers prune a sealed segment regardless of its consumers, unless the
 * subscription is registered on the topic.
 */

import type { Segment } from '../../../modules/layout/index.js';
import { timeOfDay } from '../../../platform/index.js';
import type { DiscardRule } from '../../../supervisor/core/replication/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import { type PulsarClient, reasonOf, SERVER_ERROR } from '../protocol/index.js';
import type { StateNotes } from '../state/index.js';
import { type SegmentTopics, startMarkOf, type TopicRequests } from '../topic/index.js';

export interface SourceSubscriptionOptions {
  readonly client: PulsarClient;
  readonly requests: TopicRequests;
  readonly topics: SegmentTopics;
  readonly subscription: string;
  readonly clock: Clock;
  readonly notes?: StateNotes | undefined;
}

/** A registration vouches for the subscription for this time, in milliseconds. */
const RECENT_MS = 5_000;
const SHORTEST_EXPIRY_MS = 60_000;

export class SourceSubscription {
  private registeredAtMs = Number.NEGATIVE_INFINITY;
  private creating: Promise<void> | undefined;
  private renewing: Promise<void> | undefined;
  private missingAtMs: number | undefined;
  private expiredAtMs: number | undefined;
  private isInDoubt = false;
  private isClosed = false;

  constructor(private readonly options: SourceSubscriptionOptions) {}

  /** Creates the subscription on the topic once. After a failure, the next call tries again. */
  created(startAt: 'earliest' | 'latest' = 'earliest'): Promise<void> {
    this.creating ??= this.create(startAt).catch((error: unknown) => {
      this.creating = undefined;
      throw error;
    });
    return this.creating;
  }

  private async create(startAt: 'earliest' | 'latest'): Promise<void> {
    const { requests, subscription } = this.options;
    const [[exists, isStarting], hasExpired, checked] = await Promise.all([
      this.lookUp(),
      requests.hasExpired?.(subscription, (segment) => this.canExpire(segment)),
      requests.checkAhead?.(subscription),
    ]);
    if (!exists) await this.noteMissing();
    else if (hasExpired && !isStarting) await this.noteExpired();
    if (startAt === 'latest') await this.startAtEnd();
    else if (isStarting && !exists) await this.keepHistory(subscription);
    await this.register(checked);
    // A crash can leave the temporary subscription, and so can a split during its deletion. It would retain all entries forever.
    if (isStarting) await this.removeStartMark();
  }

  /** Keeps all messages without the subscription, because `startAt` applies only while that does not exist. */
  async keepUntilStart(): Promise<void> {
    await this.options.requests.ensureSubscription(this.startMark);
    await this.keepHistory(this.startMark);
  }

  /** Subscribes at the start of the sealed segments of a migrated topic. A subscription on the topic does not reach them. */
  private async keepHistory(subscription: string): Promise<void> {
    const { requests, topics } = this.options;
    if ((await topics.legacy()).length === 0) return;
    for (const [segmentId, topic] of await topics.all('sealed')) {
      const startsAtEnd = (await requests.isSealedEmpty?.(segmentId, subscription)) === true;
      await this.subscribeOn(segmentId, { topic, subscription, startsAtEnd });
    }
  }

  private async register(checked?: () => Promise<void>): Promise<void> {
    const { requests, subscription, clock } = this.options;
    const askedAtMs = clock.now();
    await (checked?.() ?? requests.ensureSubscription(subscription));
    this.registeredAtMs = askedAtMs;
  }

  /** See `EntrySource.renewSubscription`. */
  async renewIfOlder(maxAgeMs: number): Promise<boolean> {
    if (!this.isRecent(maxAgeMs)) this.renew();
    await this.renewing;
    return !this.isInDoubt;
  }

  /** The rules for a subscription that was found missing. Without the subscription, the broker kept no entries. */
  async discardRules(isActive: boolean): Promise<readonly DiscardRule[]> {
    const { notes, subscription } = this.options;
    const [missingAtMs, ...expiredAtMs] = await Promise.all([
      notes === undefined ? this.missingAtMs : notes.missingAtMs(),
      notes === undefined ? this.expiredAtMs : notes.causes.expiredAtMs('active'),
      // A drained segment has no consumer, so its subscription expires while the active segments are replicated.
      isActive ? undefined : notes?.causes.expiredAtMs('sealed'),
    ]);
    const rule = (what: string, beforeMs: number | undefined) =>
      beforeMs === undefined ? [] : [{ cause: `the subscription ${subscription} ${what}`, beforeMs }];
    return [
      ...rule('was deleted', missingAtMs),
      ...expiredAtMs.flatMap((atMs) => rule('has expired, or was deleted on a segment', atMs)),
    ];
  }

  /** True if the subscription was registered within this time, or is being looked up. */
  isRecent(maxAgeMs = RECENT_MS): boolean {
    return this.renewing !== undefined || this.options.clock.now() - this.registeredAtMs <= maxAgeMs;
  }

  /** Call this before a request that creates the subscription if it is missing, because nothing shows that afterwards. */
  async noteIfMissing(segmentId: number, storedIn: string): Promise<void> {
    const { requests, subscription, topics } = this.options;
    const isOnSegment = async () => requests.isOnSegment?.(subscription, segmentId, storedIn);
    const isThere = await isOnSegment();
    if (isThere) return;
    const [exists, isStarting] = await this.lookUp();
    if (!exists) return this.noteMissing();
    if (isThere === undefined || isStarting) return;
    const segment = (await topics.load()).segments.get(segmentId);
    if (segment?.state !== 'active') await this.noteExpired(segmentId, isOnSegment);
    else if (this.canExpire(segment)) await this.noteExpired(undefined, isOnSegment);
  }

  /** A younger segment lacks the subscription only because its split has overlapped the registration. */
  private canExpire({ createdAtMs = 0 }: Segment): boolean {
    return timeOfDay(this.options.clock) - createdAtMs >= SHORTEST_EXPIRY_MS;
  }

  /** Without `sealedId`, an active segment lacks the subscription. The segments that were pruned meanwhile may have lacked it too. */
  private async noteExpired(sealedId?: number, isOnSegment?: () => Promise<boolean | undefined>): Promise<void> {
    const { notes, clock } = this.options;
    if (sealedId === undefined) this.expiredAtMs = timeOfDay(clock);
    // A segment that was sealed before the first start has never had the subscription.
    const hadIt = (await notes?.load())?.some(({ segmentId }) => segmentId === (sealedId ?? segmentId));
    // Since the first look, another process may have created the subscription and stored the first note. It notes an expiry itself.
    if (!hadIt || (await isOnSegment?.())) return;
    await notes?.causes.noteExpired(sealedId === undefined ? 'active' : 'sealed', timeOfDay(clock));
  }

  private async noteMissing(): Promise<void> {
    const { notes, clock } = this.options;
    this.missingAtMs = timeOfDay(clock);
    // Before its first start, a direction has no notes. Another process may have started it since the subscription was looked up.
    if (notes === undefined || (await notes.load()).length === 0) return;
    // The temporary subscription of an unfinished reset has kept the entries.
    if (!(await this.lookUp()).includes(true)) await notes.noteMissing(timeOfDay(clock));
  }

  /**
   * Registers the subscription again in the background, in case it was deleted. That cannot be asked: while a consumer is
   * connected, the broker deletes only the registration, and the statistics stay the same.
   */
  renew(): void {
    this.isInDoubt = true;
    this.retryRenewal();
  }

  /** Repeats a renewal that has failed. */
  retryRenewal(): void {
    if (!this.isInDoubt || this.isClosed || this.renewing !== undefined) return;
    this.isInDoubt = false;
    this.renewing = this.create('earliest').then(
      () => {
        this.renewing = undefined;
        this.retryRenewal();
      },
      () => {
        this.renewing = undefined;
        this.isInDoubt = true;
      },
    );
  }

  /** Starts no more renewals. */
  close(): void {
    this.isClosed = true;
  }

  async delete(): Promise<void> {
    const { requests, subscription, topics } = this.options;
    this.close();
    await this.renewing;
    await requests.deleteSubscription(subscription, await topics.legacy());
    await this.options.notes?.remove();
  }

  /**
   * Creates the subscription at the latest position of every segment. A temporary subscription serves as an "in progress" flag.
   * After a crash, the next call sees this flag and finishes the remaining segments.
   */
  async startAtEnd(): Promise<void> {
    const { requests, subscription, topics } = this.options;
    const [exists, isStarting] = await this.lookUp();
    if (exists && !isStarting) return;
    await requests.ensureSubscription(this.startMark);
    for (const [segmentId, topic] of await topics.all())
      await this.subscribeOn(segmentId, { topic, subscription, startsAtEnd: true });
    await requests.ensureSubscription(subscription);
    await this.removeStartMark();
  }

  private lookUp(): Promise<[exists: boolean, isStarting: boolean]> {
    const { requests, subscription } = this.options;
    return Promise.all([requests.hasSubscription(subscription), requests.hasSubscription(this.startMark)]);
  }

  private get startMark(): string {
    return startMarkOf(this.options.subscription);
  }

  private async removeStartMark(): Promise<void> {
    await this.options.requests.deleteSubscription(this.startMark, await this.options.topics.legacy());
  }

  /** Creates a subscription on a segment. If it already exists there, it keeps its position. */
  private async subscribeOn(
    segmentId: number,
    place: { topic: string; subscription: string; startsAtEnd: boolean },
  ): Promise<void> {
    const { client } = this.options;
    const events = { onEntry: () => undefined, onClosed: () => undefined };
    const result = await client.subscribe({ ...place, durable: true }, events);
    if (result.type === 'subscribed') return result.consumer.close();
    const isLocked = result.type === 'refused' && result.code === SERVER_ERROR.consumerBusy;
    if (!isLocked) throw new Error(`segment ${segmentId}: ${reasonOf(result)}`);
  }
}
