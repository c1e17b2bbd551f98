/** Reads a topic for one subscription. A segment is read after its parents, so that each key stays in order. */
import { type Codecs, formatSourcePosition, type Message, readEntry } from '../../core/entry/index.js';
import { checkInteger, IsthmusError, messageOf, show } from '../../core/errors.js';
import { Sequence } from '../../platform/index.js';
import type { ReadLimits, StoredEntry } from '../../ports/index.js';
import type { SegmentRecord, SubscriptionRecord } from './format.js';
import { parentsFirst } from './layouts.js';
import type { Values } from './records.js';
import { Subscription } from './subscription.js';
import { indexAfter, type TopicState, type TopicStore } from './topic-store.js';

export interface ConsumerOptions {
  /** The most entries in one delivery; default 100. */
  readonly maxEntries?: number;
  /** The most bytes of entries in one delivery; default 1 MiB. A larger entry is delivered alone. */
  readonly maxBytes?: number;
  /** Gets each entry that `readEntry` cannot read, which is then skipped. Without it, `receive` rejects at such an entry. */
  readonly onUnreadable?: (entry: StoredEntry, error: unknown) => void;
}

/** Consecutive messages of one segment. */
export interface Delivery {
  readonly segmentId: number;
  readonly messages: readonly Message[];
  /** Acknowledges this delivery and all earlier ones. The next consumer of the subscription starts after them. */
  acknowledge(): Promise<void>;
}

export interface Consumer {
  /**
   * Waits for the next messages. Rejects when the signal aborts, and if the topic is deleted. After an error of the storage, call
   * it again: nothing is left out.
   */
  receive(signal?: AbortSignal): Promise<Delivery>;
  /** The number of entries that this consumer has not received yet. */
  backlog(): Promise<number>;
}

export async function subscribe(
  topic: TopicStore,
  name: string,
  codecs: Codecs,
  options: ConsumerOptions,
): Promise<Consumer> {
  const maxEntries = checkInteger('maxEntries', options.maxEntries ?? 100, 1);
  const maxBytes = checkInteger('maxBytes', options.maxBytes ?? 1024 * 1024, 1);
  const subscription = new Subscription(topic, 'consumers', name);
  const start = await subscription.open();
  return new TopicConsumer(topic, subscription, start, codecs, { ...options, maxEntries, maxBytes });
}

class TopicConsumer implements Consumer {
  private readonly generation: number;
  /** By segment id: the index of the first entry that was not delivered. */
  private readonly next: Map<number, number>;
  private readonly calls = new Sequence();
  /** The segment of the last delivery. Segments take turns, so that a busy one does not hold up the others. */
  private lastId = -1;

  constructor(
    private readonly topic: TopicStore,
    private readonly subscription: Subscription,
    { generation, next }: SubscriptionRecord,
    private readonly codecs: Codecs,
    private readonly options: ConsumerOptions & ReadLimits,
  ) {
    this.generation = generation;
    this.next = new Map(Object.entries(next).map(([segmentId, index]) => [Number(segmentId), index]));
  }

  receive(signal = new AbortController().signal): Promise<Delivery> {
    return this.calls.run(async () => {
      for (;;) {
        const [segmentId, segment] = await this.nextSegment(signal);
        const entries = await this.topic.entries(segmentId, segment, this.next.get(segmentId) ?? 0, this.options);
        const messages = this.deliver(segmentId, entries);
        if (messages.length === 0) continue;
        const next = Object.fromEntries(this.next);
        const acknowledge = async () => {
          if (!(await this.subscription.acknowledge(this.generation, next))) throw this.subscription.removedError();
        };
        return { segmentId, messages, acknowledge };
      }
    });
  }

  async backlog(): Promise<number> {
    const { topic } = this;
    const { layout } = await topic.state();
    const values = await topic.records.read(topic.segmentKeys(layout));
    const counts = Array.from(layout.segments.keys(), (id) => this.unread(id, values.get(topic.keys.segment(id))));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  private unread(segmentId: number, segment: SegmentRecord | undefined): number {
    return segment === undefined ? 0 : segment.end - Math.max(segment.start, this.next.get(segmentId) ?? 0);
  }

  private async nextSegment(signal: AbortSignal): Promise<readonly [number, SegmentRecord]> {
    const { topic } = this;
    for (;;) {
      const state = topic.known ?? (await topic.state());
      const pick = (values: Values) => {
        const now = topic.stateIn(values);
        topic.checkGeneration(now, this.generation);
        return now.text === state.text ? this.choose(state, values) : 'changed';
      };
      const chosen = await topic.records.until([topic.keys.topic, ...topic.segmentKeys(state.layout)], pick, signal);
      if (chosen !== 'changed') return chosen;
    }
  }

  /** Returns a segment that has new entries, and whose ancestors are all delivered to their end. */
  private choose({ layout }: TopicState, values: Values): readonly [number, SegmentRecord] | undefined {
    for (const segmentId of this.next.keys()) if (!layout.segments.has(segmentId)) this.next.delete(segmentId);
    const finished = new Set<number>();
    const ready: (readonly [number, SegmentRecord])[] = [];
    for (const { segmentId, parentIds } of parentsFirst(layout)) {
      const segment = values.get(this.topic.keys.segment(segmentId));
      if (segment === undefined || !parentIds.every((parentId) => finished.has(parentId))) continue;
      if (this.unread(segmentId, segment) > 0) ready.push([segmentId, segment]);
      else if (segment.sealed) finished.add(segmentId);
    }
    return ready.find(([segmentId]) => segmentId > this.lastId) ?? ready[0];
  }

  /** Decodes entries and moves past them. Stops before an unreadable entry, and throws if no message comes before it. */
  private deliver(segmentId: number, entries: readonly StoredEntry[]): Message[] {
    const { onUnreadable } = this.options;
    const messages: Message[] = [];
    this.lastId = segmentId;
    for (const entry of entries) {
      try {
        for (const message of readEntry(entry.bytes, this.codecs)) messages.push(message);
      } catch (cause) {
        if (messages.length > 0) break;
        if (onUnreadable === undefined) throw this.unreadableError(entry, cause);
        onUnreadable(entry, cause);
      }
      this.next.set(segmentId, indexAfter(entry.position));
    }
    return messages;
  }

  private unreadableError({ position }: StoredEntry, cause: unknown): Error {
    const what = `entry ${formatSourcePosition(position)} of topic ${show(this.topic.name)} cannot be read`;
    const code = cause instanceof IsthmusError ? cause.code : 'malformedEntry';
    return new IsthmusError(code, `${what}: ${messageOf(cause)}; set \`onUnreadable\` to skip it`, { cause });
  }
}
