/** One topic of the broker in memory, with the rules by which Pulsar 5.0.1 moves cursors between ledgers and deletes ledgers. */
import { parseEntry } from 'isthmus/core';
import type { Closed, EntryPosition } from '../../../src/adapters/pulsar/protocol/index.js';
import { isAfter } from '../../../src/core/entry/index.js';

export interface Stored extends EntryPosition {
  readonly bytes: Uint8Array;
  readonly key: string | undefined;
  readonly isMarker: boolean;
  readonly messages: number;
  isCompacted?: boolean;
}

export interface Cursor {
  acknowledged: EntryPosition;
}

export interface Connected {
  readonly subscription: string;
  readonly cursor: Cursor;
  /** True if the broker sends it no more entries, and no end. */
  isForgotten: boolean;
  deliver(): void;
  tellEnd(): void;
  end(closed: Closed): void;
}

const startOf = (ledgerId: bigint): EntryPosition => ({ ledgerId, entryId: -1n });
const placeOf = ({ ledgerId, entryId }: EntryPosition): EntryPosition => ({ ledgerId, entryId });

export function move(cursor: Cursor, to: EntryPosition): void {
  if (isAfter(to, cursor.acknowledged)) cursor.acknowledged = placeOf(to);
}

export class MemoryLog {
  entries: Stored[] = [];
  readonly cursors = new Map<string, Cursor>();
  readonly consumers = new Set<Connected>();
  readonly producers = new Map<string, { close(closed: Closed): void }>();
  readonly sequenceIds = new Map<string, bigint>();
  isSealed = false;
  /** If true, no ledger is deleted. */
  retains = false;
  /** A loaded topic remembers its last entry, even after its ledger was deleted. */
  private last: EntryPosition;

  constructor(private ledgerId: bigint) {
    this.last = startOf(ledgerId);
  }

  append(bytes: Uint8Array, wakes = true): EntryPosition {
    const { partitionKey: key, markerType, numMessagesInBatch: messages = 1 } = parseEntry(bytes).metadata;
    const { ledgerId } = this;
    this.last = { ledgerId, entryId: this.last.ledgerId === ledgerId ? this.last.entryId + 1n : 0n };
    this.entries.push({ ...this.last, bytes, key, isMarker: markerType !== undefined, messages });
    if (wakes) for (const consumer of this.consumers) consumer.deliver();
    return this.last;
  }

  subscribe(name: string, startsAtEnd = false): Cursor {
    const cursor = this.cursors.get(name) ?? { acknowledged: this.before(startsAtEnd ? this.entries.length : 0) };
    this.cursors.set(name, cursor);
    return cursor;
  }

  readerAt({ ledgerId, entryId }: EntryPosition): Cursor {
    const start = { ledgerId, entryId: entryId - 1n };
    return { acknowledged: isAfter(start, this.last) ? this.last : this.before(this.countUpTo(start)) };
  }

  backlog(name: string): number {
    return this.entries.length - this.countUpTo(this.cursors.get(name)?.acknowledged);
  }

  after(position: EntryPosition): Stored | undefined {
    return this.entries[this.countUpTo(position)];
  }

  /** Readers learn of the end at once. As on a real broker, `append` can still add entries whose writes were in flight. */
  seal(tellsForgottenReaders = false): void {
    this.isSealed = true;
    for (const consumer of this.consumers) {
      if (consumer.isForgotten && tellsForgottenReaders) consumer.tellEnd();
      else consumer.deliver();
    }
  }

  /** Keeps the last record of each key, and no deleted keys. */
  compact(): void {
    const last = new Map(this.entries.map((entry) => [entry.key, entry]));
    for (const entry of this.entries)
      entry.isCompacted = last.get(entry.key) !== entry || parseEntry(entry.bytes).payloadLength === 0;
  }

  /** Stops serving the readers that are open now. */
  forgetReaders(): void {
    for (const consumer of this.consumers) consumer.isForgotten = true;
  }

  /** Begins a new ledger, unless the current one is empty. */
  roll(): void {
    if (this.entries.at(-1)?.ledgerId === this.ledgerId) this.nextLedger();
  }

  /** Closes all consumers, and loads the topic again with a new ledger. */
  unload(): void {
    for (const { end } of [...this.consumers]) end({ type: 'closedByBroker' });
    this.last = placeOf(this.entries.at(-1) ?? startOf(this.ledgerId + 3n));
    this.nextLedger();
  }

  /** Acknowledges all entries: for the subscriptions, as an operator does, or also for the readers, as a time to live does. */
  discard(who: 'operator' | 'timeToLive'): void {
    for (const cursor of who === 'timeToLive' ? this.allCursors : this.cursors.values()) move(cursor, this.last);
  }

  private get allCursors(): Cursor[] {
    return [...this.cursors.values(), ...Array.from(this.consumers, ({ cursor }) => cursor)];
  }

  private nextLedger(): void {
    this.ledgerId += 3n;
    for (const cursor of this.allCursors) if (!this.after(cursor.acknowledged)) move(cursor, startOf(this.ledgerId));
    const needed = Array.from(this.cursors.values(), ({ acknowledged }) => this.after(acknowledged)?.ledgerId);
    const isNeeded = ({ ledgerId }: Stored) => this.retains || needed.some((id) => id !== undefined && id <= ledgerId);
    const deleted = this.entries.findLast((entry) => !isNeeded(entry));
    this.entries = this.entries.filter(isNeeded);
    if (deleted !== undefined) for (const { cursor } of this.consumers) move(cursor, deleted);
  }

  private countUpTo(position: EntryPosition | undefined): number {
    let [low, high] = [0, this.entries.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (isAfter(this.entries[middle], position)) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** The position before the entry with this index. */
  private before(index: number): EntryPosition {
    return placeOf(this.entries[index - 1] ?? startOf(this.entries[index]?.ledgerId ?? this.ledgerId));
  }
}
