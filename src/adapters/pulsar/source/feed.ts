/**
 * Reads the entries of one segment from any position, using a dedicated Pulsar reader. The reader acknowledges what it reads,
 * because the broker signals the end of a sealed segment only once all entries are acknowledged.
 */
import { randomUUID } from 'node:crypto';
import { countMessages, type SourcePosition } from '../../../core/entry/index.js';
import { firstEntries } from '../../../core/replication/index.js';
import { deferred, Notifier, orAborted, withSignals } from '../../../platform/index.js';
import type { Clock, EntryRead, ReadLimits, StoredEntry } from '../../../ports/index.js';
import {
  type Closed,
  type Consumer,
  type EntryPosition,
  type PulsarClient,
  type ReceivedEntry,
  reasonOf,
} from '../protocol/index.js';
import { entryAt, isAfter, LATEST, later, readerStart } from './positions.js';

export interface FeedOptions {
  readonly client: PulsarClient;
  readonly clock: Clock;
  readonly topic: string;
  /** Prefix of the reader's subscription name. */
  readonly readerName: string;
  /** Maximum number of prefetched bytes. */
  readonly bufferBytes: number;
}

type Read = ReadLimits & {
  readonly signal: AbortSignal;
  /** An optional end position. The read stops waiting once the broker has delivered all entries up to this position. */
  readonly through?: SourcePosition;
};

/** Initial number of flow permits, used until the typical message size is known. */
const FIRST_PERMITS = 16;
/** Brokers count permits in a 32-bit number. This limit stays far below an overflow. */
const MAX_PERMITS = 1_000_000;
const LOOK_AGAIN_MS = 500;
/** Minimum and maximum interval for polling the reader's position, in milliseconds. */
const FIRST_POLL_MS = 10;
const LAST_POLL_MS = 500;
/** Timeout (milliseconds) and flow permits of the temporary reader that probes whether a segment has more entries. */
const LOOK_MS = 10_000;
const LOOK_MESSAGES = 100;
/** Entries are acknowledged after this delay, in milliseconds, so that one acknowledgement covers many of them. */
const ACK_MS = 50;

export class Feed {
  /** The position of the last received entry. Before the first one arrives, the start position of the reader. */
  newest: SourcePosition | undefined;
  private reader: Consumer | undefined;
  private failure: string | undefined;
  /** The position up to which entries were returned to the caller. The prefetch buffer starts after it. */
  private at: SourcePosition | undefined;
  private buffer: StoredEntry[] = [];
  private bufferedBytes = 0;
  /** Remaining flow permits, in messages. Negative if the last batch had more messages than there were permits. */
  private permits = 0;
  /** Estimated number of messages that fit into the prefetch buffer, as a moving average over recent entries. */
  private messagesPerBuffer = FIRST_PERMITS;
  private mayHaveEnded = false;
  /** The position of the last entry returned to the caller; undefined once it is acknowledged. */
  private unacknowledged: SourcePosition | undefined;
  /** The segment's last position. Used to verify the broker's end-of-topic notification, which can arrive too early. */
  private end: EntryPosition | undefined;
  private isAtEnd = false;
  private readonly changed = new Notifier();
  private turn: Promise<unknown> = Promise.resolve();
  /** Number of reads that are running or waiting. */
  private turns = 0;
  private readonly closing = new AbortController();

  constructor(private readonly options: FeedOptions) {}

  /** Returns the next entries after a position, see `EntrySource.read`. Concurrent calls run one after the other. */
  read(after: SourcePosition | undefined, options: Read): Promise<EntryRead> {
    return withSignals([options.signal, this.closing.signal], (signal) =>
      orAborted(
        this.inTurn(() => this.next(after, { ...options, signal })),
        signal,
      ),
    );
  }

  /**
   * Checks whether only undeliverable entries, such as markers, follow the given position. If so, returns the position of the
   * last such entry. Returns undefined if an ordinary entry follows, or if that is not known yet.
   */
  async emptyTo(settled: SourcePosition | undefined): Promise<SourcePosition | undefined> {
    // If a read is in progress, let that read open the segment's reader. Waiting for the read to finish could take long.
    if (this.isUnread && this.turns === 0 && settled !== undefined && !this.closing.signal.aborted) {
      await this.inTurn(() => this.open(settled));
    }
    if (this.reader === undefined || isAfter(this.newest, settled)) return undefined;
    if (this.isAtEnd) return isAfter(this.end, settled) ? entryAt(this.end) : undefined;
    this.acknowledge();
    const { reader } = this;
    const told = await reader.lastMessageId();
    // Discard the broker's reply as stale if the segment's reader was replaced while the request was in flight.
    if (reader !== this.reader) return undefined;
    // If the reader's position advanced although no entry arrived, the broker skipped only undeliverable entries (markers).
    if (told.type !== 'answered' || isAfter(this.newest, settled)) return undefined;
    return isAfter(told.markDelete, settled) ? entryAt(told.markDelete) : undefined;
  }

  async close(): Promise<void> {
    this.closing.abort(new Error('the segment was released'));
    await this.reader?.close();
  }

  /** True if no entries can arrive, because the reader was not opened yet or has ended. */
  private get isUnread(): boolean {
    return this.reader === undefined || this.failure !== undefined;
  }

  private inTurn<T>(work: () => Promise<T>): Promise<T> {
    this.turns++;
    const done = this.turn.then(work).finally(() => this.turns--);
    this.turn = done.catch(() => undefined);
    return done;
  }

  private async next(after: SourcePosition | undefined, { signal, through, ...limits }: Read): Promise<EntryRead> {
    signal.throwIfAborted();
    await this.standAt(after);
    for (let pollMs = FIRST_POLL_MS; ; pollMs = Math.min(LAST_POLL_MS, pollMs * 2)) {
      signal.throwIfAborted();
      if (this.buffer.length > 0) return this.take(limits);
      if (this.failure !== undefined) throw new Error(this.failure);
      if (through !== undefined) {
        const hasReached = await this.hasReached(through);
        // New entries may have arrived during the broker request. Return them before reporting that the read is complete.
        if (this.buffer.length > 0) continue;
        if (hasReached) return { entries: [], ended: true };
        await this.changed.changedWithin(this.options.clock, pollMs, signal);
      } else if (!this.mayHaveEnded) {
        await this.changed.changed(signal);
        // Wait one turn of the event loop to return more entries at once, which reduces the overhead per entry.
        await new Promise(setImmediate);
      } else if (await this.hasEnded()) return { entries: [], ended: true };
    }
  }

  private async standAt(after: SourcePosition | undefined): Promise<void> {
    if (this.isUnread || isAfter(this.at, after)) return this.open(after);
    if (!isAfter(after, this.at)) return;
    this.at = after;
    const kept = this.buffer.findIndex(({ position }) => isAfter(position, after));
    this.drop(kept < 0 ? this.buffer.length : kept);
  }

  private async open(after: SourcePosition | undefined): Promise<void> {
    await this.reader?.close();
    const { client, topic, readerName } = this.options;
    this.reader = undefined;
    this.buffer = [];
    this.bufferedBytes = 0;
    this.permits = 0;
    this.mayHaveEnded = false;
    this.unacknowledged = undefined;
    this.failure = undefined;
    this.at = after;
    this.newest = after;
    const result = await client.subscribe(
      { topic, subscription: `${readerName}.${randomUUID()}`, durable: false, from: readerStart(after) },
      {
        onEntry: (entry) => this.receive(entry),
        onEndOfTopic: () => this.endOfTopic(),
        onClosed: (closed) => this.closed(closed),
      },
    );
    if (result.type !== 'subscribed') throw new Error(`reading ${topic}: ${reasonOf(result)}`);
    this.reader = result.consumer;
    if (this.closing.signal.aborted) return this.reader.close();
    this.grant();
  }

  private receive({ ledgerId, entryId, bytes }: ReceivedEntry): void {
    const position = { ledgerId, entryId };
    const messages = countMessages(bytes);
    this.permits -= messages;
    const { bufferBytes } = this.options;
    this.messagesPerBuffer = this.messagesPerBuffer * Math.max(0, 1 - bytes.length / bufferBytes) + messages;
    if (isAfter(position, this.at)) this.add({ position, bytes });
    else this.reader?.ack('cumulative', [position]);
    if (this.bufferedBytes - bytes.length <= 2 * bufferBytes) return this.grant();
    // The prefetch buffer is overfull. Flow permits cannot be revoked, so close the reader; the next read opens a new one.
    this.messagesPerBuffer = 1;
    this.failure = `reading ${this.options.topic}: the buffer is full`;
    void this.reader?.close();
  }

  private add(entry: StoredEntry): void {
    this.newest = entry.position;
    this.buffer.push(entry);
    this.bufferedBytes += entry.bytes.length;
    this.changed.wake();
  }

  private endOfTopic(): void {
    this.mayHaveEnded = true;
    this.changed.wake();
  }

  private closed(closed: Closed): void {
    this.failure = `reading ${this.options.topic}: ${reasonOf(closed)}`;
    this.changed.wake();
  }

  /** True if the reader has acknowledged all entries up to this position. The broker acknowledges markers automatically. */
  private async hasReached(position: SourcePosition): Promise<boolean> {
    this.acknowledge();
    const told = await this.reader?.lastMessageId();
    if (told === undefined || told.type === 'answered') return !isAfter(position, told?.markDelete);
    throw new Error(this.failure ?? `reading ${this.options.topic}: ${reasonOf(told)}`);
  }

  /**
   * True if all entries of a sealed segment were read. The broker may report the end of a segment too early, and later entries
   * would then be lost. So this also checks the last position of the segment.
   */
  private async hasEnded(): Promise<boolean> {
    const { client, clock, topic, readerName } = this.options;
    this.end ??= await lastPositionOf(client, topic, readerName);
    this.acknowledge();
    const told = await this.reader?.lastMessageId();
    if (told?.type === 'answered') {
      // After a broker restart, a segment may end with an empty ledger. In that case, the segment is fully read once the reader
      // has reached the last entry before that ledger.
      const isBeforeEmpty = this.end.entryId < 0n && told.markDelete !== undefined;
      this.isAtEnd = !isAfter(this.end, told.markDelete) || (isBeforeEmpty && (await this.isLast(told.markDelete)));
      if (this.isAtEnd) return true;
    }
    this.mayHaveEnded = false;
    this.end = undefined;
    void clock.sleep(LOOK_AGAIN_MS, this.closing.signal).then(
      () => this.endOfTopic(),
      () => undefined,
    );
    return false;
  }

  /**
   * True if a sealed segment has no entry after a position. Opens a new reader to find out, because the broker reports the end of
   * a segment reliably only to readers that were opened after the segment was sealed.
   */
  private async isLast(position: EntryPosition): Promise<boolean> {
    const { client, clock, topic, readerName } = this.options;
    const { promise: decided, resolve: decide } = deferred<boolean>();
    let reader: Consumer | undefined;
    const from = position.entryId < 0n ? { ...position, entryId: 0n } : position;
    const result = await client.subscribe(
      { topic, subscription: `${readerName}.${randomUUID()}`, durable: false, from },
      {
        // The broker redelivers the entry at the reader's start position. Acknowledge it, because the broker signals the end of a
        // sealed segment only once all entries are acknowledged.
        onEntry: (entry) => (isAfter(entry, position) ? decide(false) : reader?.ack('cumulative', [entry])),
        onEndOfTopic: () => decide(true),
        onClosed: () => decide(false),
      },
    );
    if (result.type !== 'subscribed') return false;
    reader = result.consumer;
    reader.flow(LOOK_MESSAGES);
    const isLast = await withSignals([this.closing.signal], (signal) => {
      const late = clock.sleep(LOOK_MS, signal).then(
        () => false,
        () => false,
      );
      return Promise.race([decided, late]);
    });
    await reader.close();
    return isLast;
  }

  private take(limits: ReadLimits): EntryRead {
    const entries = this.drop(firstEntries(this.buffer, limits).length);
    this.at = entries.at(-1)?.position;
    return { entries, ended: false };
  }

  /** Removes the first entries from the buffer, and lets the broker send more. */
  private drop(count: number): StoredEntry[] {
    const entries = this.buffer.splice(0, count);
    const last = entries.at(-1);
    for (const { bytes } of entries) this.bufferedBytes -= bytes.length;
    if (last !== undefined) this.acknowledgeSoon(last.position);
    this.grant();
    return entries;
  }

  private acknowledgeSoon(position: SourcePosition): void {
    const isWaiting = this.unacknowledged !== undefined;
    this.unacknowledged = position;
    if (isWaiting) return;
    void this.options.clock.sleep(ACK_MS, this.closing.signal).then(
      () => this.acknowledge(),
      () => undefined,
    );
  }

  private acknowledge(): void {
    if (this.unacknowledged !== undefined) this.reader?.ack('cumulative', [this.unacknowledged]);
    this.unacknowledged = undefined;
  }

  /** Allows the broker to send more messages: as many as fit into the buffer, judged by the size of recent ones. */
  private grant(): void {
    const fitting = Math.floor(this.messagesPerBuffer * (1 - this.bufferedBytes / this.options.bufferBytes));
    const wanted = Math.max(this.buffer.length === 0 ? 1 : 0, Math.min(MAX_PERMITS, fitting));
    // Grant flow permits only when half of them are used up, to send fewer FLOW commands.
    if (this.reader === undefined || this.permits > wanted / 2 || wanted <= this.permits) return;
    this.reader.flow(wanted - this.permits);
    this.permits = wanted;
  }
}

/**
 * Returns the last position of a topic. With transactions enabled, the broker reports a position that is too low. So this also
 * opens a reader at the end of the topic, and returns the higher of both positions. An entry id of -1 is before the first entry
 * of a ledger.
 */
export async function lastPositionOf(client: PulsarClient, topic: string, readerName: string): Promise<EntryPosition> {
  const result = await client.subscribe(
    { topic, subscription: `${readerName}.${randomUUID()}`, durable: false, from: LATEST },
    { onEntry: () => undefined, onClosed: () => undefined },
  );
  if (result.type !== 'subscribed') throw new Error(`the end of ${topic} cannot be read: ${reasonOf(result)}`);
  const told = await result.consumer.lastMessageId();
  await result.consumer.close();
  if (told.type !== 'answered') throw new Error(`the end of ${topic} cannot be read: ${reasonOf(told)}`);
  const last = later(told.last, told.markDelete);
  if (last === undefined) throw new Error(`the broker does not report the end of ${topic}`);
  return last;
}
