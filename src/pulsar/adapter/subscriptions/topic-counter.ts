/**
 * Counts the entries and messages that are published to a topic. Uses a reader on each segment, because the broker's statistics
 * also count entries that consumers never see.
 */

import type { SegmentContent, SegmentCounts } from '../../../core/subscriptions/index.js';
import { countMessages } from '../../../modules/entry/index.js';
import { boundAt, lastEntryOf, lastPositionOf, openReader, type VisitingReader } from '../reading/index.js';
import { type PulsarTopicOptions, segmentTopicsOf } from './segments.js';

interface CountedSegment {
  readonly count: { entries: number; messages: number };
  readonly reader: VisitingReader;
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
    return new Map(Array.from(this.segments, ([id, { count }]) => [id, { ...count }]));
  }

  /** Number of entries counted so far, over all segments. */
  get received(): number {
    return [...this.segments.values()].reduce((sum, { count }) => sum + count.entries, 0);
  }

  /** The segments whose messages are no longer counted, because the broker has ended their readers. */
  get ended(): readonly number[] {
    return [...this.segments].filter(([, { reader }]) => reader.failure !== undefined).map(([segmentId]) => segmentId);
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
      const bound = boundAt(end);
      if (bound !== undefined) await segment.reader.reach(bound, signal);
      contents.set(segmentId, { ...segment.count, end });
    }
    return contents;
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.segments.values(), ({ reader }) => reader.close()));
  }

  /** Opens readers on new segments, and closes the readers of deleted segments. The counts of deleted segments are kept. */
  private async open(topics: ReadonlyMap<number, string>): Promise<void> {
    const { client } = this.options;
    for (const [segmentId, { reader }] of this.segments) if (!topics.has(segmentId)) await reader.close();
    for (const [segmentId, topic] of topics) {
      if (this.segments.has(segmentId)) continue;
      const count = { entries: 0, messages: 0 };
      const after = this.isFirst ? boundAt(await lastPositionOf(client, topic, this.name)) : undefined;
      const reader = await openReader(client, { topic, name: this.name, after }, ({ bytes }) => {
        count.entries++;
        count.messages += countMessages(bytes);
      });
      this.segments.set(segmentId, { count, reader });
    }
    this.isFirst = false;
  }
}
