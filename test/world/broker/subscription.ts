/** A subscription of a loaded topic: its cursor, its consumers, and the delivery to them. A reader has one that is not durable. */
import type { Cursor, Entry } from './disk.js';
import type { Position } from './position.js';
import type { Topic } from './topic.js';

export interface Consumer {
  /** `isthmus` for the product, as in the statistics of a real broker. */
  readonly clientVersion: string;
  /** Differs for each connection. */
  readonly address: string;
  permits: number;
  /** `open` has the bits of the unacknowledged messages, if some messages of a batch are acknowledged. */
  onEntry(entry: Entry, open: bigint | undefined): void;
  onEndOfTopic(): void;
  onClosed(): void;
}

/** The origin of an acknowledgement: the `clientVersion` of a consumer, or the broker for a time to live or a quota. */
export const BY_EXPIRY = 'expiry';
export const BY_OPERATOR = 'operator';

/** What the broker knows of a connected consumer. */
interface Account {
  messagesOut: number;
  acknowledgedAtMs: number;
  /** On a shared subscription, the entries that the consumer has got and not acknowledged. */
  readonly pending: Set<Position>;
}

export type SubscriptionType = 'Exclusive' | 'Shared' | 'Failover' | 'Key_Shared';

/** A broker stores a cursor at most once in this time. It stores a later change at the next flush. */
const STORE_MS = 1_000;

export class Subscription {
  readonly consumers = new Set<Consumer>();
  /** When it was created or loaded. */
  readonly openedAtMs: number;
  type: SubscriptionType | undefined;
  readsCompacted = false;
  /** When a consumer last asked for entries; 0 if none has since the load. */
  flowAtMs = 0;
  /** Since the load: the messages that consumers have got, the entries that have expired, and when the last ones did. */
  readonly counted = { messagesOut: 0, expired: 0, expiredAtMs: 0 };
  /** When an acknowledgement or an expiry last moved the cursor; 0 if none has since the load. No skip, eviction or reset counts. */
  advancedAtMs = 0;
  readonly accounts = new Map<Consumer, Account>();
  /** Consumers get these first, in this order: the pending entries of those that have left, and delayed ones that are due. */
  private again: Position[] = [];
  /** The entries that were read before their time. */
  private readonly delayed = new Set<Position>();
  /** The position of the last entry that was read for the consumers. */
  private read: Position;
  /** After a reset to "earliest", the read position is that of the cursor itself, until a consumer connects. */
  private earliest: Position | undefined;
  private storedAtMs = 0;
  private willDeliver = false;

  constructor(
    private readonly topic: Topic,
    readonly name: string,
    readonly cursor: Cursor,
    readonly isDurable: boolean,
  ) {
    this.read = cursor.markDelete;
    this.openedAtMs = topic.broker.loop.nowMs;
  }

  get backlog(): number {
    const { markDelete, later } = this.cursor;
    return this.topic.ledgers.countAfter(markDelete) - [...later.values()].filter((open) => open === 0n).length;
  }

  /** The position from which the broker reads next. It goes back when a first consumer connects, not when the last one leaves. */
  get readPosition(): Position {
    if (this.read === this.earliest) return this.read;
    return this.topic.ledgers.after(this.read)?.position ?? this.read + 1;
  }

  private get isShared(): boolean {
    return this.type === 'Shared' || this.type === 'Key_Shared';
  }

  /** The ranges of single acknowledgements, each from before its first entry to its last one. None spans two ledgers. */
  get ranges(): [after: Position, upTo: Position][] {
    const singles = [...this.cursor.later].flatMap(([position, open]) => (open === 0n ? position : []));
    const ranges: [Position, Position][] = [];
    for (const position of singles.sort((a, b) => a - b)) {
      const last = ranges.at(-1);
      if (last?.[1] === position - 1) last[1] = position;
      else ranges.push([position - 1, position]);
    }
    return ranges;
  }

  add(consumer: Consumer, type: SubscriptionType): void {
    if (this.consumers.size === 0) this.rewind();
    this.type = type;
    this.consumers.add(consumer);
    this.accounts.set(consumer, { messagesOut: 0, acknowledgedAtMs: 0, pending: new Set() });
  }

  remove(consumer: Consumer): void {
    const [first] = this.consumers;
    if (!this.consumers.delete(consumer)) return;
    this.again = [...this.again, ...(this.accounts.get(consumer)?.pending ?? [])].sort((a, b) => a - b);
    this.accounts.delete(consumer);
    if (!this.isShared && consumer === first && this.consumers.size > 0) this.rewind();
    this.deliverSoon();
    if (this.isDurable) this.topic.stored.activeAtMs.set(this.name, this.topic.broker.loop.nowMs);
    else this.topic.subscriptions.delete(this.name);
  }

  closeConsumers(): void {
    for (const consumer of [...this.consumers]) {
      this.remove(consumer);
      consumer.onClosed();
    }
  }

  /** Returns why the broker refuses the position, or undefined. */
  acknowledgeUpTo(position: Position, origin: string | Consumer): string | undefined {
    const { ledgers } = this.topic;
    const by = this.heard(origin);
    if (position < this.cursor.markDelete) return 'Mark deleting an already mark-deleted position';
    if (position > ledgers.last && position !== ledgers.passed(ledgers.last)) return 'Invalid mark deleted position';
    let entry = ledgers.after(this.cursor.markDelete);
    for (; entry !== undefined && entry.position <= position; entry = ledgers.after(entry.position)) {
      this.mark(entry, 0n, by);
    }
    this.changed(position, by);
    return undefined;
  }

  expireUpTo(position: Position): void {
    const { backlog, counted } = this;
    this.acknowledgeUpTo(position, BY_EXPIRY);
    counted.expired += backlog - this.backlog;
    counted.expiredAtMs = this.topic.broker.loop.nowMs;
    this.advancedAtMs = counted.expiredAtMs;
  }

  /** If the last entry is in a closed ledger, the cursor ends at the start of the next ledger, as an idle cursor does. */
  clear(): void {
    const { ledgers } = this.topic;
    this.acknowledgeUpTo(ledgers.passed(ledgers.last), BY_OPERATOR);
  }

  /** An operator skips the first unacknowledged entries. */
  skip(count: number): void {
    const { markDelete, later } = this.cursor;
    const open = this.topic.ledgers.entries.filter(
      ({ position }) => position > markDelete && later.get(position) !== 0n,
    );
    this.acknowledgeUpTo(open.slice(0, count).at(-1)?.position ?? markDelete, BY_OPERATOR);
  }

  /** Closes the consumers. All entries before `start` count as acknowledged, and no other one. Below 0, it means "earliest". */
  seek(start: Position): void {
    this.closeConsumers();
    this.cursor.later.clear();
    this.cursor.markDelete = start < 0 ? this.topic.ledgers.first : this.topic.ledgers.before(start);
    this.rewind();
    if (start < 0) this.earliest = this.read;
    this.store();
  }

  /** `open` has one bit for each message of a batch that stays unacknowledged. */
  acknowledge(position: Position, origin: string | Consumer, open = 0n): void {
    const by = this.heard(origin);
    const entry = this.topic.ledgers.after(position - 1);
    if (entry?.position !== position || position <= this.cursor.markDelete) return;
    if (open !== 0n && this.topic.broker.settings.olderVersion !== undefined) return;
    this.mark(entry, open, by);
    this.changed(this.cursor.markDelete, by);
  }

  /** Moves the cursor forward, and on over the entries that are acknowledged one by one. */
  moveTo(position: Position): void {
    const { cursor, topic } = this;
    cursor.markDelete = Math.max(cursor.markDelete, position);
    let next = topic.ledgers.after(cursor.markDelete);
    for (; next !== undefined && cursor.later.get(next.position) === 0n; next = topic.ledgers.after(next.position)) {
      cursor.markDelete = next.position;
    }
    for (const key of cursor.later.keys()) if (key <= cursor.markDelete) cursor.later.delete(key);
    this.read = Math.max(this.read, cursor.markDelete);
  }

  store(): void {
    const { topic, cursor } = this;
    if (!this.isDurable) return;
    this.storedAtMs = topic.broker.loop.nowMs;
    const { maxStoredRanges: most } = topic.broker.settings;
    const end = most === undefined ? undefined : this.ranges[most]?.[0];
    const later = new Map(end === undefined ? cursor.later : [...cursor.later].filter(([position]) => position <= end));
    topic.stored.cursors.set(this.name, { createdAtMs: cursor.createdAtMs, markDelete: cursor.markDelete, later });
  }

  deliverSoon(): void {
    if (this.willDeliver || this.ready() === undefined) return;
    this.willDeliver = true;
    this.topic.broker.soon(() => {
      this.willDeliver = false;
      this.deliver();
    });
  }

  /** A terminated topic reports its end when all entries are acknowledged. */
  tellEnd(): void {
    if (!this.topic.isTerminated || this.backlog > 0) return;
    for (const consumer of this.consumers) consumer.onEndOfTopic();
  }

  private rewind(): void {
    this.read = this.cursor.markDelete;
    this.earliest = undefined;
    this.again = [];
    this.delayed.clear();
  }

  /** Notes the time of an acknowledgement. A `clientVersion` stands for the first consumer that has it. */
  private heard(origin: string | Consumer): string {
    for (const [consumer, account] of this.accounts) {
      if (consumer !== origin && consumer.clientVersion !== origin) continue;
      account.acknowledgedAtMs = this.topic.broker.loop.nowMs;
      break;
    }
    return typeof origin === 'string' ? origin : origin.clientVersion;
  }

  /** With the type Failover, all consumers but the first stand by. */
  private ready(): Consumer | undefined {
    for (const consumer of this.consumers) {
      if (consumer.permits > 0) return consumer;
      if (!this.isShared) break;
    }
    return undefined;
  }

  /** The broker acknowledges markers itself, but it reads them only for a consumer with permits. */
  private deliver(): void {
    for (let consumer = this.ready(); consumer !== undefined; consumer = this.ready()) {
      const entry = this.next();
      if (entry === undefined) return this.tellEnd();
      const open = this.cursor.later.get(entry.position);
      const isDue = !entry.isMarker && open !== 0n && !this.holdsBack(entry);
      const waitMs = isDue ? this.topic.dispatch(entry) : 0;
      if (waitMs > 0) return this.deliverAfter(waitMs);
      if (this.again.shift() === undefined) this.read = entry.position;
      if (entry.isMarker) this.acknowledge(entry.position, 'broker');
      else if (isDue) this.send(consumer, entry, open);
      else if (open !== 0n) this.delay(entry);
    }
  }

  private delay({ position, deliverAtMs = 0 }: Entry): void {
    const { broker } = this.topic;
    this.delayed.add(position);
    broker.later(deliverAtMs - broker.loop.nowMs, () => {
      if (!this.delayed.delete(position)) return;
      this.again = [...this.again, position].sort((a, b) => a - b);
      this.deliverSoon();
    });
  }

  private deliverAfter(ms: number): void {
    this.willDeliver = true;
    this.topic.broker.later(ms, () => {
      this.willDeliver = false;
      this.deliverSoon();
    });
  }

  private send(consumer: Consumer, entry: Entry, open: bigint | undefined): void {
    const account = this.accounts.get(consumer) as Account;
    for (const counted of [this.counted, account]) counted.messagesOut += entry.payloads.length;
    if (this.isShared) account.pending.add(entry.position);
    consumer.permits -= entry.payloads.length;
    this.topic.onDelivery?.(this.name);
    consumer.onEntry(entry, open);
  }

  private holdsBack({ deliverAtMs = 0 }: Entry): boolean {
    return this.isShared && deliverAtMs > this.topic.broker.loop.nowMs;
  }

  private next(): Entry | undefined {
    const { ledgers, stored } = this.topic;
    while (this.again[0] !== undefined) {
      if (this.again[0] > this.cursor.markDelete) return ledgers.after(this.again[0] - 1);
      this.again.shift();
    }
    const { horizon = 0, entries = [] } = (this.readsCompacted && stored.compacted) || {};
    const compacted = this.read < horizon ? firstAfter(entries, this.read) : undefined;
    return compacted ?? ledgers.after(Math.max(this.read, horizon));
  }

  private mark(entry: Entry, open: bigint, by: string): void {
    const { topic, cursor } = this;
    const before = cursor.later.get(entry.position) ?? (1n << BigInt(entry.payloads.length)) - 1n;
    cursor.later.set(entry.position, before & open);
    if ((before & open) === 0n) for (const { pending } of this.accounts.values()) pending.delete(entry.position);
    if (!this.isDurable || entry.isMarker) return;
    const payloads = entry.payloads.filter((_, i) => ((before & ~open) >> BigInt(i)) & 1n);
    topic.broker.observer.onAcknowledged?.({ topic: topic.name, subscription: this.name, entry, payloads, by });
  }

  private changed(upTo: Position, by: string): void {
    const before = this.cursor.markDelete;
    this.moveTo(upTo);
    if (this.cursor.markDelete > before && by !== BY_OPERATOR && by !== BY_EXPIRY)
      this.advancedAtMs = this.topic.broker.loop.nowMs;
    if (this.topic.broker.loop.nowMs - this.storedAtMs >= STORE_MS) this.store();
    this.tellEnd();
    this.topic.replication.subscriptions.onMoved(this);
  }
}

/** A binary search, because the state topic of a benchmark has 100,000s of entries. */
function firstAfter(entries: readonly Entry[], position: Position): Entry | undefined {
  let [low, high] = [0, entries.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((entries[middle] as Entry).position > position) high = middle;
    else low = middle + 1;
  }
  return entries[low];
}
