/** One segment on a simulated broker, with the rules by which Pulsar 5.0.1 moves cursors between ledgers and deletes ledgers. */
import { parseEntry } from 'isthmus/core';
import type {
  Consumer,
  ConsumerEvents,
  EntryPosition,
  PulsarClient,
  SubscribeOptions,
  SubscribeResult,
} from '../../../src/adapters/pulsar/protocol/index.js';
import { isAfter } from '../../../src/adapters/pulsar/reading/positions.js';
import { MemoryBroker } from './memory-broker.js';

interface Stored extends EntryPosition {
  readonly bytes: Uint8Array;
}

interface Cursor {
  acknowledged: EntryPosition;
  read: EntryPosition;
}

const startOf = (ledgerId: bigint): EntryPosition => ({ ledgerId, entryId: -1n });
const cursorAt = ({ ledgerId, entryId }: EntryPosition): Cursor => ({
  acknowledged: { ledgerId, entryId },
  read: { ledgerId, entryId },
});
const isMarker = ({ bytes }: Stored) => parseEntry(bytes).metadata.markerType !== undefined;

export class LedgerBroker {
  /** If true, an application's subscription keeps all ledgers. */
  retains = false;
  /** The replicator's subscription; undefined while it is deleted. */
  subscription: Cursor | undefined;
  private ledgerId = 5n;
  private isSealed = false;
  /** The readers to which the broker sends no more entries, and no end unless `seal` says so. */
  private readonly stuck = new Set<Cursor>();
  private entries: Stored[] = [];
  /** A loaded topic remembers its last entry, even after its ledger was deleted. */
  private last = startOf(this.ledgerId);
  private readonly consumers = new Map<Cursor, { deliver(): void; close(): void; end(): void }>();

  get backlog(): number {
    return this.entries.filter((entry) => isAfter(entry, this.subscription?.acknowledged)).length;
  }

  append(bytes: Uint8Array): void {
    this.last = {
      ledgerId: this.ledgerId,
      entryId: this.last.ledgerId === this.ledgerId ? this.last.entryId + 1n : 0n,
    };
    this.entries.push({ ...this.last, bytes });
    for (const { deliver } of this.consumers.values()) deliver();
  }

  subscribe(): Cursor {
    this.subscription ??= cursorAt(this.before(this.entries[0]));
    return this.subscription;
  }

  /** Stops serving the readers that are open now. */
  forgetReaders(): void {
    for (const cursor of this.consumers.keys()) this.stuck.add(cursor);
  }

  seal(tellsStuckReaders: boolean): void {
    this.isSealed = true;
    for (const [cursor, { end }] of this.consumers) if (tellsStuckReaders || !this.stuck.has(cursor)) end();
  }

  /** Begins a new ledger, unless the current one is empty. */
  roll(): void {
    if (this.entries.at(-1)?.ledgerId === this.ledgerId) this.nextLedger();
  }

  /** Closes all consumers, and loads the topic again with a new ledger. */
  unload(): void {
    for (const { close } of [...this.consumers.values()]) close();
    this.last = this.entries.at(-1) ?? startOf(this.ledgerId + 3n);
    this.nextLedger();
  }

  /** Acknowledges all entries: for the subscription, as an operator does, or also for the readers, as a time to live does. */
  discard(who: 'operator' | 'timeToLive'): void {
    const cursors = [...(who === 'timeToLive' ? this.consumers.keys() : []), this.subscription];
    for (const cursor of cursors) if (cursor !== undefined) this.move(cursor, this.last);
  }

  client(): PulsarClient {
    return {
      ...new MemoryBroker().client(),
      subscribe: async (options, events) =>
        options.topic.endsWith('-0') ? this.open(options, events) : new LedgerBroker().open(options, events),
    };
  }

  private nextLedger(): void {
    this.ledgerId += 3n;
    const { subscription } = this;
    for (const cursor of [...this.consumers.keys(), ...(subscription ? [subscription] : [])]) {
      if (this.after(cursor.acknowledged) === undefined) this.move(cursor, startOf(this.ledgerId));
    }
    if (this.retains) return;
    const needed = (subscription && this.after(subscription.acknowledged)?.ledgerId) ?? this.ledgerId;
    const deleted = this.entries.findLast(({ ledgerId }) => ledgerId < needed);
    this.entries = this.entries.filter(({ ledgerId }) => ledgerId >= needed);
    if (deleted !== undefined) for (const cursor of this.consumers.keys()) this.move(cursor, deleted);
  }

  private move(cursor: Cursor, { ledgerId, entryId }: EntryPosition): void {
    const to = { ledgerId, entryId };
    if (isAfter(to, cursor.acknowledged)) cursor.acknowledged = to;
    if (isAfter(to, cursor.read)) cursor.read = to;
  }

  private after(position: EntryPosition): Stored | undefined {
    return this.entries.find((entry) => isAfter(entry, position));
  }

  private before(entry: Stored | undefined): EntryPosition {
    if (entry === undefined) return this.entries.at(-1) ?? startOf(this.ledgerId);
    return this.entries[this.entries.indexOf(entry) - 1] ?? startOf(entry.ledgerId);
  }

  private readerAt({ ledgerId, entryId }: EntryPosition): Cursor {
    const start = { ledgerId, entryId: entryId - 1n };
    return cursorAt(isAfter(start, this.last) ? this.last : this.before(this.after(start)));
  }

  private open(options: SubscribeOptions, events: ConsumerEvents): SubscribeResult {
    const cursor = options.durable ? this.subscribe() : this.readerAt(options.from);
    let permits = 0;
    const isOpen = () => this.consumers.get(cursor)?.deliver === deliver;
    const passMarkers = () => {
      for (let next = this.after(cursor.acknowledged); next && !isAfter(next, cursor.read) && isMarker(next); ) {
        this.move(cursor, next);
        next = this.after(next);
      }
    };
    const end = () => queueMicrotask(() => isOpen() && events.onEndOfTopic?.());
    const deliver = () => {
      if (this.stuck.has(cursor)) return;
      for (let next = this.after(cursor.read); next !== undefined && permits > 0; next = this.after(next)) {
        const entry = next;
        cursor.read = entry;
        if (isMarker(entry)) continue;
        permits--;
        queueMicrotask(() => isOpen() && events.onEntry(entry));
      }
      passMarkers();
      if (this.isSealed) end();
    };
    const close = () => {
      this.consumers.delete(cursor);
      events.onClosed({ type: 'closedByBroker' });
    };
    this.consumers.set(cursor, { deliver, close, end });
    const ack: Consumer['ack'] = (_, [position]) => {
      if (isOpen() && position !== undefined) this.move(cursor, position);
      passMarkers();
    };
    const closed = { type: 'unreachable', reason: 'closed' } as const;
    const consumer: Consumer = {
      ack,
      flow(more) {
        permits += more;
        deliver();
      },
      async ackAnswered(type, positions) {
        ack(type, positions);
        return isOpen() ? { type: 'answered' } : closed;
      },
      lastMessageId: async () =>
        isOpen() ? { type: 'answered', last: this.entries.at(-1), markDelete: cursor.acknowledged } : closed,
      close: async () => void (isOpen() && this.consumers.delete(cursor)),
    };
    return { type: 'subscribed', consumer };
  }
}
