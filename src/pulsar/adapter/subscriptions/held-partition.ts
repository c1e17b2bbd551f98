/** An exclusive consumer on one partition of an application's subscription. Its backlog can be read once. */

import { countMessages, isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import { Notifier, systemClock } from '../../../platform/index.js';
import { BATCH_DISTANCE } from '../../../supervisor/core/subscriptions/index.js';
import type { Acknowledgement, DeliveredEntry } from '../../../supervisor/ports/index.js';
import {
  type Consumer,
  type ConsumerEvents,
  type EntryPosition,
  type PulsarClient,
  type ReceivedEntry,
  reasonOf,
  SERVER_ERROR,
} from '../protocol/index.js';
import { boundAt } from '../reading/index.js';
import { acknowledgeOn } from './acknowledge.js';

export const POLL_MS = 500;
/** A backlog can end with entries that are never delivered, such as markers and the messages of aborted transactions. */
const SILENT_POLLS = 6;
/** A first delivery that the broker owes gets this many polls, because old entries come from the disks of the bookies. */
const FIRST_POLLS = 60;
/** A long read asks for a quarter of what it has got so far, up to this many messages. */
const MAX_PERMITS = 20_000;

export class HeldPartition implements ConsumerEvents {
  consumer: Consumer | undefined;
  private received: ReceivedEntry[] | undefined;
  /** The last delivered entry. */
  at: SourcePosition | undefined;
  private permits = 0;
  private messages = 0;
  /** Why the broker has closed the consumer. */
  failure: string | undefined;
  private readonly changed = new Notifier();

  private constructor(readonly place: string) {}

  /** If the partition lacks the subscription, this creates it: at the first entry, unless `startsAtEnd` is set. */
  static async lock(
    { client, cluster }: { readonly client: PulsarClient; readonly cluster: string },
    partition: number,
    options: { readonly topic: string; readonly subscription: string; readonly startsAtEnd?: boolean },
  ): Promise<HeldPartition> {
    const { subscription } = options;
    const held = new HeldPartition(`${subscription} on ${cluster}, segment ${partition}`);
    const result = await client.subscribe({ ...options, durable: true }, held);
    if (result.type === 'refused' && result.code === SERVER_ERROR.consumerBusy)
      throw new Error(`applications or another isthmus process consume ${subscription} on ${cluster}. Stop them first`);
    if (result.type !== 'subscribed') throw new Error(`${held.place}: ${reasonOf(result)}`);
    held.consumer = result.consumer;
    return held;
  }

  readonly onEntry: ConsumerEvents['onEntry'] = (entry) => {
    if (this.received === undefined) this.at = entry;
    this.received?.push(entry);
    this.changed.wake();
  };

  readonly onClosed: ConsumerEvents['onClosed'] = (closed) => {
    this.failure = reasonOf(closed);
    this.changed.wake();
  };

  /** See `OpenBacklog.position`. */
  async position(): Promise<SourcePosition | undefined> {
    return boundAt((await this.ask()).markDelete);
  }

  /** Leaves out an `upTo` that is acknowledged already, because brokers refuse it. */
  async acknowledge({ upTo, entries }: Acknowledgement): Promise<void> {
    const isNew = upTo !== undefined && isAfter(upTo, await this.position());
    await acknowledgeOn(this.consumer, { ...(isNew && { upTo }), entries }, this.place);
  }

  /** See `OpenBacklog.next`. */
  async next(signal: AbortSignal): Promise<readonly DeliveredEntry[]> {
    this.received ??= [];
    const { received } = this;
    if (this.permits <= 0)
      this.allow(
        Math.max(BATCH_DISTANCE.messages, Math.min(MAX_PERMITS, Math.floor(this.messages / 4))) - this.permits,
      );
    if (received.length === 0) await this.changed.changedWithin(systemClock, POLL_MS, signal);
    if (received.length === 0 && this.failure === undefined) {
      // While a segment is being sealed, the broker can stop delivering until it gets new permits.
      this.allow(1);
      // The answer shows that the broker is not just slow.
      await this.position();
    }
    if (this.failure !== undefined) throw new Error(`${this.place}: ${this.failure}`);
    return received.splice(0).map(({ ledgerId, entryId, bytes, ackSet }) => {
      const position = { ledgerId, entryId };
      // The broker delivers the backlog again when a transaction is aborted. The first delivery lacked its messages.
      if (!isAfter(position, this.at))
        throw new Error(`${this.place}: a transaction was aborted while the backlog was read`);
      const count = countMessages(bytes);
      [this.at, this.permits, this.messages] = [position, this.permits - count, this.messages + count];
      return { position, bytes, ...(ackSet && { ackSet }) };
    });
  }

  /** See `HeldSubscription.readBatches`. */
  async readBatches(
    { last, acknowledged }: { readonly last: SourcePosition; readonly acknowledged: SourcePosition | undefined },
    visit: (batch: DeliveredEntry) => void,
    signal: AbortSignal,
  ): Promise<void> {
    let [messages, entries] = [0, 0];
    const isFar = () => messages >= BATCH_DISTANCE.messages && entries >= BATCH_DISTANCE.entries;
    try {
      for (let polls = 0, patience = SILENT_POLLS; isAfter(last, this.at) && !isFar() && polls < patience; polls++) {
        const delivered = await this.next(signal);
        if (delivered.length > 0) [polls, patience] = [0, SILENT_POLLS];
        else {
          const now = await this.ask();
          if (!isAfter(last, boundAt(now.markDelete))) return;
          const isOwed = this.at === undefined && isAfter(boundAt(now.last), boundAt(now.markDelete));
          patience = isOwed ? FIRST_POLLS : SILENT_POLLS;
        }
        for (const entry of delivered) {
          if (entry.ackSet !== undefined) visit(entry);
          const isPlain = entry.ackSet === undefined && isAfter(entry.position, acknowledged);
          [messages, entries] = isPlain ? [messages + countMessages(entry.bytes), entries + 1] : [0, 0];
        }
      }
    } finally {
      this.stopReading();
    }
  }

  stopReading(): void {
    this.at = this.received?.at(-1) ?? this.at;
    this.received = undefined;
  }

  /** Asks for the last entry that the broker can deliver, and for the position of the subscription. */
  async ask(): Promise<Record<'last' | 'markDelete', EntryPosition | undefined>> {
    const answer = await this.consumer?.lastMessageId();
    if (answer?.type === 'answered') return answer;
    throw new Error(`${this.place}: ${answer === undefined ? 'it is not locked' : reasonOf(answer)}`);
  }

  private allow(messages: number): void {
    this.consumer?.flow(messages);
    this.permits += messages;
  }
}
