/** The Pulsar reader of a feed, with the entries that it has received ahead. It gives flow permits, and keeps to the memory budget. */
import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import { after as afterMs } from '../../../platform/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import { type Closed, type Consumer, type PulsarClient, type ReceivedEntry, reasonOf } from '../protocol/index.js';
import type { FeedOptions } from './feed-types.js';
import { PacedFlow } from './paced-flow.js';
import { readerStart } from './positions.js';
import { Prefetch } from './prefetch.js';
import { ReaderAcks } from './reader-acks.js';
import { ReaderMemory } from './reader-memory.js';
import { newReaderName } from './reader-name.js';
import { WantedRange } from './wanted-range.js';

/** The budget can recall entries that no read has taken for this time, in milliseconds. */
const RECALL_MS = 10_000;

/** The parts of the feed that its reader uses. */
interface ReaderOwner {
  /** A new reader can miss deleted entries, so only a feed that finds gaps gives its reader up for the budget. */
  readonly findsGaps: boolean;
  readonly closing: AbortSignal;
  isReading(): boolean;
  /** Wakes a read that waits. */
  wake(): void;
  onEntry(): void;
  /** The entry at this position has used the last flow permit. Only with `findsGaps`. */
  onFull(position: SourcePosition): void;
  onEndOfTopic(): void;
}

export class BufferedReader {
  /** Undefined before the first reader, and while another one opens. */
  consumer: Consumer | undefined;
  failure: string | undefined;
  /** The position up to which entries were returned to the caller. The buffer starts after it. */
  at: SourcePosition | undefined;
  /** The position of the last received entry. Before the first one arrives, the start position of the reader. */
  newest: SourcePosition | undefined;
  /** True if the reader was closed to save memory. The next read opens another one. */
  isShed = false;
  readonly buffer: Prefetch;
  readonly paced: PacedFlow | undefined;
  readonly acks: ReaderAcks;
  private readonly memory: ReaderMemory | undefined;
  private readonly wanted: WantedRange | undefined;
  private cancelRecall: (() => void) | undefined;

  constructor(
    private readonly options: FeedOptions,
    private readonly owner: ReaderOwner,
  ) {
    const { client, clock } = options;
    this.memory = client.memory && new ReaderMemory(client.memory, clock);
    this.buffer = new Prefetch(options.bufferBytes, options.bufferRatio, options.entryOverhead, this.memory);
    this.paced = options.pace && new PacedFlow(options.pace, clock, options.maxPermits);
    this.wanted = options.lastWanted && new WantedRange(options.lastWanted);
    this.acks = new ReaderAcks(clock, owner.closing, (position) => this.consumer?.ack('cumulative', [position]));
  }

  /** True if no entries can arrive, because the reader was not opened yet or has ended. */
  get isClosed(): boolean {
    return this.consumer === undefined || this.failure !== undefined;
  }

  /** Forgets the previous reader, which must be closed, and opens another one. That one gets no entry before `grant`. */
  subscribe(after: SourcePosition | undefined): ReturnType<PulsarClient['subscribe']> {
    const { client, topic, readerName } = this.options;
    this.consumer = undefined;
    this.buffer.clear();
    this.acks.clear();
    this.failure = undefined;
    this.isShed = false;
    this.at = after;
    this.newest = after;
    const subscription = newReaderName(readerName);
    return client.subscribe(
      {
        topic,
        subscription,
        durable: false,
        from: this.wanted?.startAfter(after) ?? readerStart(after),
        connection: 'reading',
      },
      {
        onEntry: (entry) => this.receive(entry),
        onEndOfTopic: () => this.owner.onEndOfTopic(),
        onClosed: (closed) => this.closed(closed),
      },
    );
  }

  async close(): Promise<void> {
    this.cancelRecall?.();
    this.memory?.close();
    await this.consumer?.close();
  }

  /** Returns the first entries of the buffer. `count` is at least 1. */
  take(count: number): StoredEntry[] {
    const entries = this.drop(count);
    this.at = entries.at(-1)?.position;
    return entries;
  }

  /** Discards the entries up to a position after `at`, also those that are still on their way. */
  skipTo(after: SourcePosition | undefined): void {
    this.at = after;
    const kept = this.buffer.entries.findIndex(({ position }) => isAfter(position, after));
    this.drop(kept < 0 ? this.buffer.entries.length : kept);
    this.demand();
  }

  /** Makes sure that an empty buffer has a permit. Without one, the broker passes no marker either. */
  demand(): void {
    this.buffer.isAwaited = true;
    if (!this.buffer.hasPermits) this.grant();
  }

  /** Lets the broker fill the buffer. With a pace, only a waiting read gives permits, by `flow`. */
  grant(): void {
    if (this.paced === undefined) this.flow();
  }

  flow(most = Number.POSITIVE_INFINITY): void {
    const useful = this.wanted?.permitsAfter(this.newest) ?? most;
    const permits = this.consumer === undefined || useful === 0 ? 0 : this.buffer.grant(Math.min(most, useful));
    if (permits > 0) this.consumer?.flow(permits);
  }

  /** Removes the first entries from the buffer, and lets the broker send more. */
  private drop(count: number): StoredEntry[] {
    const entries = this.buffer.take(count);
    const last = entries.at(-1);
    if (last !== undefined) this.acks.add(last.position);
    this.grant();
    return entries;
  }

  private receive({ ledgerId, entryId, bytes }: ReceivedEntry): void {
    const { owner } = this;
    const position = { ledgerId, entryId };
    const isWanted = isAfter(position, this.at);
    if (owner.findsGaps && this.memory?.cover() === false) return this.shed();
    const hasRoom = this.buffer.receive({ position, bytes }, isWanted);
    this.paced?.received(bytes);
    this.wanted?.received(bytes);
    // An entry that is not wanted can have used the last permit.
    if (this.paced !== undefined) owner.wake();
    if (isWanted) {
      this.newest = position;
      owner.onEntry();
    } else this.consumer?.ack('cumulative', [position]);
    if (!hasRoom) return this.shed();
    this.grant();
    if (!owner.findsGaps) return;
    if (!this.buffer.hasPermits) owner.onFull(position);
    this.watchRecall();
  }

  /** Closes the reader of an overfull buffer, because flow permits cannot be revoked. */
  private shed(): void {
    this.isShed = true;
    this.failure = `reading ${this.options.topic}: the buffer is full`;
    void this.consumer?.close();
  }

  /** Drops the entries of a segment that stands still, if other segments need the memory. */
  private watchRecall(): void {
    const { memory, at } = this;
    if (memory === undefined || this.cancelRecall !== undefined || this.buffer.entries.length < 2) return;
    this.cancelRecall = afterMs(this.options.clock, RECALL_MS, () => {
      this.cancelRecall = undefined;
      if (this.at !== at || this.owner.isReading() || !memory.isRecalled) return this.watchRecall();
      this.shed();
      this.buffer.clear();
    });
  }

  private closed(closed: Closed): void {
    this.failure = `reading ${this.options.topic}: ${reasonOf(closed)}`;
    this.owner.wake();
  }
}
