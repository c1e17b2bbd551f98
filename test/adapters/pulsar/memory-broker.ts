/**
 * Simulates a Pulsar broker in memory for the tests of the adapter: it stores entries, seals and compacts topics, and can cut
 * connections. It answers in a later turn of the event loop, as over a network.
 */
import { parseEntry } from 'isthmus/core';
import {
  type Closed,
  type Consumer,
  type ConsumerEvents,
  type EntryPosition,
  type OpenProducerResult,
  type ProducerEvents,
  type ProducerOptions,
  type PulsarClient,
  type Refusal,
  SERVER_ERROR,
  type SubscribeOptions,
  type SubscribeResult,
} from '../../../src/adapters/pulsar/protocol/index.js';
import { joinBuffers } from '../../../src/core/entry/index.js';

interface Stored {
  readonly bytes: Uint8Array;
  readonly key: string | undefined;
  readonly isMarker: boolean;
  readonly messages: number;
}

class Log {
  static made = 0n;
  readonly ledgerId = ++Log.made;
  /** The entries of a topic; undefined for those that compaction has removed. */
  readonly entries: (Stored | undefined)[] = [];
  /** Number of acknowledged entries by durable subscription. */
  readonly cursors = new Map<string, number>();
  readonly consumers = new Set<MemoryConsumer>();
  readonly producers = new Map<string, { close(closed: Closed): void }>();
  readonly sequenceIds = new Map<string, bigint>();
  isSealed = false;

  wake(): void {
    for (const consumer of this.consumers) consumer.deliver();
  }
}

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));
const refused = (code: number, message: string): Refusal => ({ type: 'refused', code, message });
const LOST: Closed = { type: 'disconnected', cause: 'lost', reason: 'cut' };

export class MemoryBroker {
  private readonly logs = new Map<string, Log>();
  private readonly open = new Map<PulsarClient, Set<(closed: Closed) => void>>();
  /** The errors with which the broker refuses the next subscribe requests. */
  readonly refusals: Refusal[] = [];
  /** If true, the broker stores entries, but sends neither answers nor entries until the connection is cut. */
  isDeaf = false;
  /** If true, the broker drops entries whose sequence id is not higher than the last one of their producer name. */
  detectsDuplicates = false;

  create(topic: string): void {
    if (!this.logs.has(topic)) this.logs.set(topic, new Log());
  }

  /** Readers learn of the end at once. As on a real broker, `append` can still add entries whose writes were in flight. */
  seal(topic: string): void {
    this.log(topic).isSealed = true;
    this.log(topic).wake();
  }

  /** Compacts a topic: keeps the last record of each key, and no deleted keys. */
  compact(topic: string): void {
    const { entries } = this.log(topic);
    const last = new Map(entries.map((entry, i) => [entry?.key, i]));
    for (const [i, entry] of entries.entries()) {
      const isKept = entry !== undefined && last.get(entry.key) === i && parseEntry(entry.bytes).payloadLength > 0;
      if (!isKept) entries[i] = undefined;
    }
  }

  keys(topic: string): (string | undefined)[] {
    return this.log(topic).entries.flatMap((entry) => (entry === undefined ? [] : [entry.key]));
  }

  entries(topic: string): Uint8Array[] {
    return this.log(topic).entries.flatMap((entry) => (entry === undefined ? [] : [entry.bytes]));
  }

  append(topic: string, bytes: Uint8Array): EntryPosition {
    const log = this.log(topic);
    const { partitionKey, markerType, numMessagesInBatch } = parseEntry(bytes).metadata;
    const isMarker = markerType !== undefined;
    log.entries.push({ bytes, key: partitionKey, isMarker, messages: numMessagesInBatch ?? 1 });
    if (!this.isDeaf) log.wake();
    return { ledgerId: log.ledgerId, entryId: BigInt(log.entries.length - 1) };
  }

  subscribe(topic: string, subscription: string): void {
    const { cursors } = this.log(topic);
    if (!cursors.has(subscription)) cursors.set(subscription, 0);
  }

  /** The names of the durable subscriptions of a topic, and of its readers. */
  subscriptions(topic: string): string[] {
    const { cursors, consumers } = this.log(topic);
    return [...new Set([...cursors.keys(), ...Array.from(consumers, ({ subscription }) => subscription)])];
  }

  has(topic: string, subscription: string): boolean {
    return this.log(topic).cursors.has(subscription);
  }

  unsubscribe(topic: string, subscription: string): void {
    this.log(topic).cursors.delete(subscription);
  }

  backlog(topic: string, subscription: string): number {
    return this.log(topic).entries.length - (this.log(topic).cursors.get(subscription) ?? 0);
  }

  /** Cuts all connections of a client. It can connect again. */
  cut(client: PulsarClient): void {
    for (const close of [...(this.open.get(client) ?? [])]) close(LOST);
  }

  client(): PulsarClient {
    const open = new Set<(closed: Closed) => void>();
    const none = async (): Promise<Refusal> => refused(SERVER_ERROR.notAllowed, 'not here');
    const client: PulsarClient = {
      openProducer: (options, events) => this.openProducer(options, events, open),
      subscribe: (options, events) => this.openConsumer(options, events, open),
      openLayoutSession: none,
      maxMessageBytes: async () => ({ type: 'answered', bytes: 5_000_000 }),
      watchTopics: none,
      getSchema: none,
      getOrCreateSchema: none,
      close: async () => this.cut(client),
    };
    this.open.set(client, open);
    return client;
  }

  private log(topic: string): Log {
    const log = this.logs.get(topic);
    if (log === undefined) throw new Error(`no topic ${topic}`);
    return log;
  }

  private async openProducer(
    { topic, name = 'made-up' }: ProducerOptions,
    events: ProducerEvents,
    open: Set<(closed: Closed) => void>,
  ): Promise<OpenProducerResult> {
    await turn();
    const log = this.logs.get(topic);
    if (log === undefined) return refused(SERVER_ERROR.topicNotFound, 'no such topic');
    if (log.producers.has(name)) return refused(SERVER_ERROR.producerBusy, 'the name is taken');
    let isOpen = true;
    const end = () => {
      isOpen = false;
      open.delete(close);
      log.producers.delete(name);
    };
    const close = (closed: Closed) => {
      end();
      events.onClosed(closed);
    };
    open.add(close);
    log.producers.set(name, { close });
    return {
      type: 'opened',
      producer: {
        ...{
          name,
          lastSequenceId: log.sequenceIds.get(name) ?? -1n,
          ready: true,
          topicEpoch: undefined,
          maxMessageBytes: 5_000_000,
        },
        ...{ lastHeardMs: 0, inFlightBytes: 0, room: async () => undefined },
        send: (sequenceId, _, entry) => {
          const isDuplicate = sequenceId <= (log.sequenceIds.get(name) ?? -1n);
          if (this.detectsDuplicates) log.sequenceIds.set(name, sequenceId);
          if (isOpen && !isDuplicate) void this.store(topic, joinBuffers(entry), sequenceId, () => isOpen, events);
          return true;
        },
        close: async () => end(),
      },
    };
  }

  private async store(
    topic: string,
    bytes: Uint8Array,
    sequenceId: bigint,
    isOpen: () => boolean,
    events: ProducerEvents,
  ): Promise<void> {
    await turn();
    const at = this.append(topic, bytes);
    if (isOpen() && !this.isDeaf) events.onReceipt({ sequenceId, at });
  }

  private async openConsumer(
    options: SubscribeOptions,
    events: ConsumerEvents,
    open: Set<(closed: Closed) => void>,
  ): Promise<SubscribeResult> {
    await turn();
    const refusal = this.refusals.shift();
    if (refusal !== undefined) return refusal;
    const log = this.logs.get(options.topic);
    if (log === undefined) return refused(SERVER_ERROR.topicNotFound, 'no such topic');
    const isTaken = [...log.consumers].some(({ subscription }) => subscription === options.subscription);
    if (isTaken) return refused(SERVER_ERROR.consumerBusy, 'exclusive consumer is already connected');
    return { type: 'subscribed', consumer: new MemoryConsumer(log, options, events, open) };
  }
}

class MemoryConsumer implements Consumer {
  readonly lastHeardMs = 0;
  readonly subscription: string;
  private readonly isDurable: boolean;
  private next: number;
  private acknowledged: number;
  private permits = 0;
  private isOpen = true;

  constructor(
    private readonly log: Log,
    options: SubscribeOptions,
    private readonly events: ConsumerEvents,
    private readonly open: Set<(closed: Closed) => void>,
  ) {
    this.subscription = options.subscription;
    this.isDurable = options.durable;
    if (options.durable)
      this.next = log.cursors.get(options.subscription) ?? (options.startsAtEnd ? log.entries.length : 0);
    else {
      const { ledgerId, entryId } = options.from;
      const isAfter = ledgerId > log.ledgerId || Number(entryId) >= log.entries.length;
      this.next = ledgerId < log.ledgerId ? 0 : isAfter ? log.entries.length : Number(entryId);
    }
    this.acknowledged = this.next;
    this.store();
    log.consumers.add(this);
    open.add(this.end);
  }

  flow(permits: number): void {
    this.permits += permits;
    this.deliver();
  }

  /**
   * Delivers entries while the consumer has flow permits. Markers are acknowledged instead of delivered. As on a real broker,
   * even a marker is processed only if a permit is left.
   */
  deliver(): void {
    if (!this.isOpen) return;
    while (this.next < this.log.entries.length) {
      if (this.permits <= 0) return;
      const entry = this.log.entries[this.next];
      const isVisible = entry !== undefined && !entry.isMarker;
      const entryId = BigInt(this.next++);
      if (isVisible) {
        this.permits -= entry.messages;
        const { bytes } = entry;
        setImmediate(() => this.isOpen && this.events.onEntry({ ledgerId: this.log.ledgerId, entryId, bytes }));
      } else if (this.acknowledged === this.next - 1) this.acknowledge(this.next);
    }
    this.tellEnd();
  }

  ack(_: unknown, [position]: readonly EntryPosition[]): void {
    if (!this.isOpen || position === undefined) return;
    this.acknowledge(Number(position.entryId) + 1);
    this.tellEnd();
  }

  async ackAnswered(type: unknown, positions: readonly EntryPosition[]): Promise<{ type: 'answered' } | Refusal> {
    await turn();
    if (!this.isOpen) return { type: 'unreachable', reason: 'closed' };
    this.ack(type, positions);
    return { type: 'answered' };
  }

  async lastMessageId() {
    await turn();
    if (!this.isOpen) return { type: 'unreachable', reason: 'closed' } as const;
    const { ledgerId, entries } = this.log;
    const last = entries.length === 0 ? undefined : { ledgerId, entryId: BigInt(entries.length - 1) };
    return { type: 'answered', last, markDelete: { ledgerId, entryId: BigInt(this.acknowledged - 1) } } as const;
  }

  async close(): Promise<void> {
    this.leave();
    await turn();
  }

  private readonly end = (closed: Closed) => {
    if (!this.isOpen) return;
    this.leave();
    this.events.onClosed(closed);
  };

  private leave(): void {
    this.isOpen = false;
    this.log.consumers.delete(this);
    this.open.delete(this.end);
  }

  private acknowledge(count: number): void {
    this.acknowledged = Math.max(this.acknowledged, count);
    this.next = Math.max(this.next, this.acknowledged);
    while (this.next > this.acknowledged && this.log.entries[this.acknowledged]?.isMarker) this.acknowledged++;
    this.store();
  }

  private store(): void {
    if (this.isDurable) this.log.cursors.set(this.subscription, this.acknowledged);
  }

  private tellEnd(): void {
    if (!this.log.isSealed || this.acknowledged < this.log.entries.length) return;
    setImmediate(() => this.isOpen && this.events.onEndOfTopic?.());
  }
}
