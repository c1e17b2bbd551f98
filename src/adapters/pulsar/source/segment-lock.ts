/**
 * Ownership of one source segment. An exclusive consumer locks out other processes and acknowledges entries. The entries
 * themselves are fetched by a separate reader.
 */
import type { SourcePosition } from '../../../core/entry/index.js';
import { deferred } from '../../../platform/index.js';
import { type Consumer, type EntryPosition, type Refusal, reasonOf } from '../protocol/index.js';
import { Feed, type FeedOptions, lastPositionOf } from './feed.js';
import { entryAt, isAfter, later } from './positions.js';

export interface SegmentLockOptions extends FeedOptions {
  readonly subscription: string;
}

/** Opens the exclusive consumer on a segment. Refused with `consumerBusy` while another process owns the segment. */
export async function lockSegment(options: SegmentLockOptions): Promise<SegmentLock | Refusal> {
  const { client, topic, subscription } = options;
  const { promise: lost, resolve: end } = deferred<string>();
  const result = await client.subscribe(
    { topic, subscription, durable: true },
    { onEntry: () => undefined, onClosed: (closed) => end(reasonOf(closed)) },
  );
  if (result.type !== 'subscribed') return result;
  return new SegmentLock(result.consumer, lost, options);
}

export class SegmentLock {
  readonly feed: Feed;
  private acknowledged: SourcePosition | undefined;
  private read: SourcePosition | undefined;

  constructor(
    private readonly consumer: Consumer,
    /** Resolves with the reason when this process loses its exclusive consumer on the segment. Not triggered by `close`. */
    readonly lost: Promise<string>,
    private readonly options: SegmentLockOptions,
  ) {
    this.feed = new Feed(options);
  }

  /** Asks the broker up to which position the entries are acknowledged. */
  async markDelete(): Promise<EntryPosition | undefined> {
    const told = await this.consumer.lastMessageId();
    if (told.type !== 'answered') throw new Error(`the cursor of ${this.options.topic}: ${reasonOf(told)}`);
    this.acknowledged = later(entryAt(told.markDelete), this.acknowledged);
    return told.markDelete;
  }

  /** Returns the segment's last position: the highest of the last received, last acknowledged and broker-reported positions. */
  async lastPosition(): Promise<EntryPosition | undefined> {
    const { client, topic, readerName } = this.options;
    const known = later(this.feed.newest, await this.markDelete());
    return later(known, await lastPositionOf(client, topic, readerName));
  }

  handedOut(position: SourcePosition): void {
    if (isAfter(position, this.read)) this.read = position;
  }

  async acknowledge(position: SourcePosition): Promise<void> {
    const { ledgerId, entryId } = position;
    const result = await this.consumer.ackAnswered('cumulative', [{ ledgerId, entryId }]);
    if (result.type !== 'answered') throw new Error(`acknowledging ${this.options.topic}: ${reasonOf(result)}`);
    this.acknowledged = later(position, this.acknowledged);
  }

  /**
   * Acknowledges trailing entries that the broker never delivers to the replicator, such as markers. Left unacknowledged, they
   * would count as backlog and prevent a sealed segment from being pruned.
   */
  async passMarkers(): Promise<void> {
    if (isAfter(this.read, this.acknowledged)) return;
    const empty = await this.feed.emptyTo(this.acknowledged);
    if (empty !== undefined && !isAfter(this.read, this.acknowledged)) this.consumer.ack('cumulative', [empty]);
  }

  async close(): Promise<void> {
    await Promise.all([this.feed.close(), this.consumer.close()]);
  }
}
