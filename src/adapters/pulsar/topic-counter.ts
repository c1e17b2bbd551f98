/**
 * Counts the entries and messages that are published to a topic. Uses a reader on each segment, because the broker's statistics
 * also count entries that consumers never see.
 */

import { comparePositions } from '../../core/dedup/index.js';
import { countMessages } from '../../core/entry/index.js';
import type { SegmentContent, SegmentCounts } from '../../core/subscriptions/index.js';
import { pollUntil, systemClock } from '../../platform/index.js';
import { type Closed, type Consumer, type EntryPosition, reasonOf } from './protocol/index.js';
import { newReaderName } from './reader-name.js';
import { lastEntryOf } from './source/index.js';
import { FIRST, LATEST } from './source/positions.js';
import { type PulsarTopicOptions, segmentTopicsOf } from './subscriptions/index.js';

/** Maximum number of prefetched messages. */
const FLOW_MESSAGES = 1_000;
const POLL_MS = 50;
/** Timeout for reading a segment's stored entries, in milliseconds. An open transaction can block their delivery. */
const WAIT_MS = 60_000;

class CountedSegment {
  entries = 0;
  messages = 0;
  consumer: Consumer | undefined;
  last: EntryPosition | undefined;
  closed: Closed | undefined;
  /** Number of messages received since flow permits were last granted to the broker. */
  private unreplaced = 0;

  receive({ ledgerId, entryId, bytes }: EntryPosition & { readonly bytes: Uint8Array }): void {
    const messages = countMessages(bytes);
    this.entries++;
    this.messages += messages;
    this.last = { ledgerId, entryId };
    this.unreplaced += messages;
    if (this.unreplaced < FLOW_MESSAGES / 2) return;
    this.consumer?.flow(this.unreplaced);
    this.unreplaced = 0;
  }

  async hasReceived(end: EntryPosition): Promise<boolean> {
    if (this.closed !== undefined) throw new Error(reasonOf(this.closed));
    if (this.last !== undefined) this.consumer?.ack('cumulative', [this.last]);
    const answer = await this.consumer?.lastMessageId();
    return (
      answer?.type === 'answered' && answer.markDelete !== undefined && comparePositions(answer.markDelete, end) >= 0
    );
  }
}

/** @deprecated Use `SubscriptionFollower` with `pulsarSubscriptions`. */
export class TopicCounter {
  private readonly segments = new Map<number, CountedSegment>();
  private isFirst = true;

  /** `name` is the subscription name prefix of the readers that count the topic's messages. */
  constructor(
    private readonly options: PulsarTopicOptions,
    private readonly name: string,
  ) {}

  /** Returns the number of entries and messages that each segment has received since counting began. */
  counts(): SegmentCounts {
    return new Map(Array.from(this.segments, ([id, { entries, messages }]) => [id, { entries, messages }]));
  }

  /** Number of entries counted so far, over all segments. */
  get received(): number {
    return [...this.segments.values()].reduce((sum, { entries }) => sum + entries, 0);
  }

  /** The segments whose messages are no longer counted, because the broker has ended their readers. */
  get ended(): readonly number[] {
    return [...this.segments].filter(([, { closed }]) => closed !== undefined).map(([segmentId]) => segmentId);
  }

  /** Resolves once all entries now in the topic are counted. If it rejects, the caller must close the counter. */
  async contents(signal: AbortSignal): Promise<ReadonlyMap<number, SegmentContent>> {
    const topics = await segmentTopicsOf(this.options);
    await this.open(topics);
    const contents = new Map<number, SegmentContent>();
    for (const [segmentId, segment] of this.segments) {
      const topic = topics.get(segmentId);
      if (topic === undefined) continue;
      const end = await lastEntryOf(this.options.client, topic, this.name);
      const polling = { intervalMs: POLL_MS, timeoutMs: WAIT_MS, signal };
      const isComplete = await pollUntil(systemClock, () => segment.hasReceived(end), polling);
      if (!isComplete) throw new Error(`segment ${segmentId} delivers no more entries`);
      const { entries, messages } = segment;
      contents.set(segmentId, { entries, messages, end });
    }
    return contents;
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.segments.values(), ({ consumer }) => consumer?.close()));
  }

  /** Opens readers on new segments, and closes the readers of deleted segments. The counts of deleted segments are kept. */
  private async open(topics: ReadonlyMap<number, string>): Promise<void> {
    for (const [segmentId, segment] of this.segments) {
      if (topics.has(segmentId)) continue;
      await segment.consumer?.close();
      segment.consumer = undefined;
    }
    for (const [segmentId, topic] of topics) {
      if (this.segments.has(segmentId)) continue;
      const segment = new CountedSegment();
      const from = this.isFirst ? LATEST : FIRST;
      const result = await this.options.client.subscribe(
        { topic, subscription: newReaderName(this.name), durable: false, from },
        {
          onEntry: (entry) => segment.receive(entry),
          onClosed: (closed) => {
            segment.closed = closed;
          },
        },
      );
      if (result.type !== 'subscribed') throw new Error(`segment ${segmentId}: ${reasonOf(result)}`);
      segment.consumer = result.consumer;
      segment.consumer.flow(FLOW_MESSAGES);
      this.segments.set(segmentId, segment);
    }
    this.isFirst = false;
  }
}
