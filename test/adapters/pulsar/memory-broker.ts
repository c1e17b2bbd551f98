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
import { isAfter, joinBuffers } from '../../../src/core/entry/index.js';
import { type Connected, type Cursor, MemoryLog, move } from './memory-log.js';

type Later = (task: () => void) => unknown;

let ledgers = 0n;
const turn = (later: Later) => new Promise<void>((resolve) => later(resolve));
const refused = (code: number, message: string): Refusal => ({ type: 'refused', code, message });
const LOST: Closed = { type: 'disconnected', cause: 'lost', reason: 'cut' };

export class MemoryBroker {
  private readonly logs = new Map<string, MemoryLog>();
  private readonly open = new Map<PulsarClient, Set<(closed: Closed) => void>>();
  /** The errors with which the broker refuses the next subscribe requests. */
  readonly refusals: Refusal[] = [];
  /** If true, the broker stores entries, but sends neither answers nor entries until the connection is cut. */
  isDeaf = false;
  /** If true, the broker drops entries whose sequence id is not higher than the last one of their producer name. */
  detectsDuplicates = false;

  /** On a virtual clock, pass `queueMicrotask`, so that answers take no time. */
  constructor(private readonly later: Later = (task) => setImmediate(task)) {}

  create(topic: string, firstLedgerId = ++ledgers): MemoryLog {
    if (!this.logs.has(topic)) this.logs.set(topic, new MemoryLog(firstLedgerId));
    return this.log(topic);
  }

  seal(topic: string): void {
    this.log(topic).seal();
  }

  compact(topic: string): void {
    this.log(topic).compact();
  }

  keys(topic: string): (string | undefined)[] {
    return this.log(topic).entries.flatMap((entry) => (entry.isCompacted ? [] : [entry.key]));
  }

  entries(topic: string): Uint8Array[] {
    return this.log(topic).entries.flatMap((entry) => (entry.isCompacted ? [] : [entry.bytes]));
  }

  append(topic: string, bytes: Uint8Array): EntryPosition {
    return this.log(topic).append(bytes, !this.isDeaf);
  }

  subscribe(topic: string, subscription: string): void {
    this.log(topic).subscribe(subscription);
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
    return this.log(topic).backlog(subscription);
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

  private log(topic: string): MemoryLog {
    const log = this.logs.get(topic);
    if (log === undefined) throw new Error(`no topic ${topic}`);
    return log;
  }

  private async openProducer(
    { topic, name = 'made-up' }: ProducerOptions,
    events: ProducerEvents,
    open: Set<(closed: Closed) => void>,
  ): Promise<OpenProducerResult> {
    await turn(this.later);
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
    await turn(this.later);
    const at = this.append(topic, bytes);
    if (isOpen() && !this.isDeaf) events.onReceipt({ sequenceId, at });
  }

  private async openConsumer(
    options: SubscribeOptions,
    events: ConsumerEvents,
    open: Set<(closed: Closed) => void>,
  ): Promise<SubscribeResult> {
    await turn(this.later);
    const refusal = this.refusals.shift();
    if (refusal !== undefined) return refusal;
    const log = this.logs.get(options.topic);
    if (log === undefined) return refused(SERVER_ERROR.topicNotFound, 'no such topic');
    const isTaken = [...log.consumers].some(({ subscription }) => subscription === options.subscription);
    if (isTaken) return refused(SERVER_ERROR.consumerBusy, 'exclusive consumer is already connected');
    return { type: 'subscribed', consumer: new MemoryConsumer(log, options, events, open, this.later) };
  }
}

class MemoryConsumer implements Consumer, Connected {
  readonly subscription: string;
  readonly cursor: Cursor;
  isForgotten = false;
  private read: EntryPosition;
  private permits = 0;
  private isOpen = true;

  constructor(
    private readonly log: MemoryLog,
    options: SubscribeOptions,
    private readonly events: ConsumerEvents,
    private readonly open: Set<(closed: Closed) => void>,
    private readonly later: Later,
  ) {
    this.subscription = options.subscription;
    this.cursor = options.durable
      ? log.subscribe(options.subscription, options.startsAtEnd)
      : log.readerAt(options.from);
    this.read = this.cursor.acknowledged;
    log.consumers.add(this);
    open.add(this.end);
  }

  flow(permits: number): void {
    this.permits += permits;
    this.deliver();
  }

  /** Delivers entries while the consumer has flow permits. As on a real broker, even a marker is passed only if a permit is left. */
  deliver(): void {
    if (!this.isOpen || this.isForgotten) return;
    if (isAfter(this.cursor.acknowledged, this.read)) this.read = this.cursor.acknowledged;
    for (let next = this.log.after(this.read); next !== undefined && this.permits > 0; next = this.log.after(next)) {
      const { ledgerId, entryId, bytes } = next;
      this.read = next;
      if (next.isMarker || next.isCompacted) continue;
      this.permits -= next.messages;
      this.later(() => this.isOpen && this.events.onEntry({ ledgerId, entryId, bytes }));
    }
    this.passHidden();
  }

  ack(_: unknown, [position]: readonly EntryPosition[]): void {
    if (!this.isOpen || position === undefined) return;
    move(this.cursor, position);
    this.passHidden();
  }

  async ackAnswered(type: unknown, positions: readonly EntryPosition[]): Promise<{ type: 'answered' } | Refusal> {
    await turn(this.later);
    if (!this.isOpen) return { type: 'unreachable', reason: 'closed' };
    this.ack(type, positions);
    return { type: 'answered' };
  }

  async lastMessageId() {
    await turn(this.later);
    if (!this.isOpen) return { type: 'unreachable', reason: 'closed' } as const;
    const entry = this.log.entries.at(-1);
    const last = entry && { ledgerId: entry.ledgerId, entryId: entry.entryId };
    return { type: 'answered', last, markDelete: this.cursor.acknowledged } as const;
  }

  async close(): Promise<void> {
    this.leave();
    await turn(this.later);
  }

  tellEnd(): void {
    this.later(() => this.isOpen && this.events.onEndOfTopic?.());
  }

  readonly end = (closed: Closed) => {
    if (!this.isOpen) return;
    this.leave();
    this.events.onClosed(closed);
  };

  private leave(): void {
    this.isOpen = false;
    this.log.consumers.delete(this);
    this.open.delete(this.end);
  }

  /** Acknowledges the entries that were read and not delivered. A sealed topic ends when all entries are acknowledged. */
  private passHidden(): void {
    const { log, cursor } = this;
    let next = log.after(cursor.acknowledged);
    for (; (next?.isMarker || next?.isCompacted) && !isAfter(next, this.read); next = log.after(next))
      move(cursor, next);
    if (log.isSealed && next === undefined && !this.isForgotten) this.tellEnd();
  }
}
