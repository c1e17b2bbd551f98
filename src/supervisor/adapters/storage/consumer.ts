/** Reads a topic for one subscription. A segment is read after its parents, so that each key stays in order. */
import {
  type Codecs,
  DEFAULT_MAX_UNCOMPRESSED_BYTES,
  formatSourcePosition,
  type Message,
  readEntry,
} from '../../../modules/entry/index.js';
import { checkInteger, IsthmusError, messageOf, show } from '../../../modules/errors.js';
import { Sequence } from '../../../platform/index.js';
import type { ReadLimits, StoredEntry } from '../../ports/index.js';
import { ConsumerProgress } from './consumer-progress.js';
import type { SegmentRecord } from './format.js';
import type { RecordValues } from './records.js';
import { SegmentTable } from './segment-table.js';
import { Subscription } from './subscription.js';
import { whileReceiving } from './switch-consumers.js';
import { SwitchedMessages } from './switch-progress.js';
import type { TopicState, TopicStore } from './topic-store.js';

/** The size and the number of a consumer's deliveries, and what it does with an unreadable entry. */
export interface ConsumerOptions {
  /** The most entries in one delivery; default 100. */
  readonly maxEntries?: number;
  /** The most bytes of entries in one delivery; default 1 MiB. A larger entry is delivered alone. */
  readonly maxBytes?: number;
  /**
   * `receive` rejects while so many deliveries are not acknowledged; default 1,000. It also rejects while one delivery is not
   * acknowledged after ten times as many deliveries, because the topic keeps all entries from there on.
   */
  readonly maxOpenDeliveries?: number;
  /** Gets each entry that `readEntry` cannot read, which is then skipped. Without it, `receive` rejects at such an entry. */
  readonly onUnreadable?: (entry: StoredEntry, error: unknown) => void;
}

/** Consecutive messages of one segment. */
export interface Delivery {
  readonly segmentId: number;
  readonly messages: readonly Message[];
  /**
   * Acknowledges this delivery. With `withEarlier`, it also acknowledges all earlier deliveries of this consumer, of all segments.
   *
   * The next consumer of the subscription gets each unacknowledged delivery again. To keep each key in order, it also gets the later
   * deliveries of that segment and of its descendants again.
   */
  acknowledge(options?: { readonly withEarlier?: boolean }): Promise<void>;
}

/** Reads a topic for one subscription, with the messages of each key in order. */
export interface Consumer {
  /**
   * Waits for the next messages. Rejects when the signal aborts, and if the topic is deleted. After an error of the storage, call
   * it again: nothing is left out. If the storage goes back in time, messages can come again, but no new one is left out.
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
  const maxOpenDeliveries = checkInteger('maxOpenDeliveries', options.maxOpenDeliveries ?? 1_000, 1);
  const subscription = new Subscription(topic, 'consumers', name);
  const progress = await ConsumerProgress.open(topic, subscription);
  const settings = { ...options, maxEntries, maxBytes, maxOpenDeliveries };
  return new TopicConsumer(topic, subscription.key, progress, codecs, settings);
}

/** The segments that had entries at the last look at all segments, and that have not had their turn since. */
interface Round {
  readonly state: TopicState;
  readonly rewindCount: number;
  /** The next one last. */
  readonly segmentIds: number[];
}

type Chosen = readonly [segmentId: number, SegmentRecord];

class TopicConsumer implements Consumer {
  private readonly calls = new Sequence();
  /** The segment of the last delivery. Segments take turns, so that a busy one does not hold up the others. */
  private lastId = -1;
  private round: Round | undefined;
  private table: SegmentTable | undefined;
  private readonly switched: SwitchedMessages;

  constructor(
    private readonly topic: TopicStore,
    private readonly key: string,
    private readonly progress: ConsumerProgress,
    private readonly codecs: Codecs,
    private readonly options: ConsumerOptions & ReadLimits & { readonly maxOpenDeliveries: number },
  ) {
    this.switched = new SwitchedMessages(key);
  }

  receive(signal = new AbortController().signal): Promise<Delivery> {
    return whileReceiving(this.topic.records, this.key, () => this.nextDelivery(signal));
  }

  private nextDelivery(signal: AbortSignal): Promise<Delivery> {
    const { topic, progress } = this;
    return this.calls.run(async () => {
      progress.checkOpen(this.options.maxOpenDeliveries);
      for (;;) {
        const [segmentId, segment] = await this.nextSegment(signal);
        const next = progress.next(segmentId);
        const entries = await topic.entries(segmentId, segment, next, this.options);
        await progress.verify(segmentId, segment);
        if (progress.next(segmentId) !== next) continue;
        progress.skipPruned(segmentId, entries[0] === undefined ? segment.start : Number(entries[0].position.entryId));
        const messages = this.deliver(segmentId, entries);
        if (messages.length === 0) continue;
        const acknowledge = progress.openDelivery(segmentId, next);
        return { segmentId, messages, acknowledge: (options) => acknowledge(options?.withEarlier === true) };
      }
    }, signal);
  }

  async backlog(): Promise<number> {
    const { topic, progress } = this;
    const state = await topic.state();
    const values = await topic.records.read([this.switched.key, ...topic.segmentKeys(state.layout)]);
    if (state.generation === progress.generation) this.followSwitch(values);
    let count = progress.missedIn(state);
    for (const segmentId of state.layout.segments.keys()) {
      const segment = values.get(topic.keys.segment(segmentId));
      if (segment === undefined || segment.generation !== state.generation) continue;
      if (state.generation === progress.generation) await progress.verify(segmentId, segment);
      count += Math.max(
        0,
        segment.end - progress.next(segmentId) - this.switched.count(segmentId, progress.next(segmentId)),
      );
    }
    return count;
  }

  private followSwitch(values: RecordValues): void {
    this.switched.follow(values, this.progress.generation, (segmentId, next) => this.progress.skipTo(segmentId, next));
  }

  private async nextSegment(signal: AbortSignal): Promise<Chosen> {
    const { topic, progress } = this;
    signal.throwIfAborted();
    const inRound = await this.nextInRound();
    if (inRound !== undefined) return inRound;
    for (;;) {
      const state = topic.known ?? (await topic.state());
      const table = this.table?.state === state ? this.table : new SegmentTable(topic, state);
      this.table = table;
      const pick = (values: RecordValues) => {
        const now = topic.stateIn(values);
        topic.checkGeneration(now, progress.generation);
        if (now.text !== state.text) return 'changed';
        this.followSwitch(values);
        progress.follow(state);
        return this.choose(table, values);
      };
      const keys = [topic.keys.topic, this.switched.key, ...table.keys];
      const chosen = await topic.records.until(keys, pick, signal);
      if (chosen !== 'changed') return chosen;
    }
  }

  /** Reads only the record of the next segment. Returns undefined if that does not suffice. */
  private async nextInRound(): Promise<Chosen | undefined> {
    const { topic, progress, round } = this;
    const segmentId = round?.segmentIds.pop();
    if (round === undefined || segmentId === undefined) return undefined;
    const values = await topic.records.read([topic.keys.topic, this.switched.key, topic.keys.segment(segmentId)]);
    if (values.text(topic.keys.topic) !== round.state.text || progress.rewindCount !== round.rewindCount)
      return undefined;
    this.followSwitch(values);
    const segment = values.get(topic.keys.segment(segmentId));
    return segment === undefined || progress.isAtEnd(segmentId, segment) ? undefined : [segmentId, segment];
  }

  /** Returns a segment that has changed since it was delivered to its end, and whose ancestors are all delivered to their end. */
  private choose(table: SegmentTable, values: RecordValues): Chosen | undefined {
    const finished = new Set<number>();
    const ready: Chosen[] = [];
    for (const { segmentId, parentIds, record: segment } of table.in(values)) {
      if (segment === undefined || !parentIds.every((parentId) => finished.has(parentId))) continue;
      if (!this.progress.isAtEnd(segmentId, segment)) ready.push([segmentId, segment]);
      else if (segment.sealed) finished.add(segmentId);
    }
    const later = ready.filter(([segmentId]) => segmentId > this.lastId);
    const [first, ...others] = later.length > 0 ? later : ready;
    const segmentIds = others.map(([segmentId]) => segmentId).reverse();
    this.round = { state: table.state, rewindCount: this.progress.rewindCount, segmentIds };
    return first;
  }

  /** Decodes entries and moves past them. Stops before an unreadable entry, and throws if no message comes before it. */
  private deliver(segmentId: number, entries: readonly StoredEntry[]): Message[] {
    const { onUnreadable, maxBytes } = this.options;
    const messages: Message[] = [];
    let openedBytes = 0;
    this.lastId = segmentId;
    for (const entry of entries) {
      // Compressed entries can be a thousand times larger when they are opened.
      if (openedBytes >= Math.max(maxBytes, DEFAULT_MAX_UNCOMPRESSED_BYTES)) break;
      try {
        for (const message of this.switched.remaining(segmentId, entry, () => readEntry(entry.bytes, this.codecs))) {
          messages.push(message);
          openedBytes += message.payload.length;
        }
      } catch (cause) {
        if (messages.length > 0) break;
        if (onUnreadable === undefined) throw this.unreadableError(entry, cause);
        onUnreadable(entry, cause);
      }
      this.progress.pass(segmentId, entry);
    }
    return messages;
  }

  private unreadableError({ position }: StoredEntry, cause: unknown): Error {
    const what = `entry ${formatSourcePosition(position)} of topic ${show(this.topic.name)} cannot be read`;
    const code = cause instanceof IsthmusError ? cause.code : 'malformedEntry';
    return new IsthmusError(code, `${what}: ${messageOf(cause)}; set \`onUnreadable\` to skip it`, { cause });
  }
}
