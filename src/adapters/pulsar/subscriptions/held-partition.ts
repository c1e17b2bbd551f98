/** An exclusive consumer on one partition of an application's subscription. It takes messages only to find their bitmaps. */
import { countMessages, type SourcePosition } from '../../../core/entry/index.js';
import { Notifier, systemClock } from '../../../platform/index.js';
import type { DeliveredEntry } from '../../../ports/index.js';
import { type Consumer, type ConsumerEvents, type ReceivedEntry, reasonOf } from '../protocol/index.js';
import { isAfter } from '../reading/index.js';

/** The search ends after this many messages and entries without any acknowledgement. A consumer prefetches 1,000 by default. */
const DISTANCE = { messages: 1_000, entries: 10 };
const POLL_MS = 500;
/** A backlog can end with entries that are never delivered, such as markers and the messages of aborted transactions. */
const SILENT_POLLS = 6;

export class HeldPartition implements ConsumerEvents {
  consumer: Consumer | undefined;
  private received: ReceivedEntry[] | undefined;
  private failure: string | undefined;
  private readonly changed = new Notifier();

  constructor(readonly place: string) {}

  readonly onEntry: ConsumerEvents['onEntry'] = (entry) => {
    this.received?.push(entry);
    this.changed.wake();
  };

  readonly onClosed: ConsumerEvents['onClosed'] = (closed) => {
    this.failure = reasonOf(closed);
    this.changed.wake();
  };

  /** See `HeldSubscription.readBatches`. */
  async readBatches(
    { last, acknowledged }: { readonly last: SourcePosition; readonly acknowledged: SourcePosition | undefined },
    visit: (batch: DeliveredEntry) => void,
    signal: AbortSignal,
  ): Promise<void> {
    let at: SourcePosition | undefined;
    let [messages, entries, permits] = [0, 0, 0];
    const isFar = () => messages >= DISTANCE.messages && entries >= DISTANCE.entries;
    this.received = [];
    try {
      for (let polls = 0; isAfter(last, at) && !isFar() && polls < SILENT_POLLS; polls++) {
        if (permits <= 0) {
          this.consumer?.flow(DISTANCE.messages - permits);
          permits = DISTANCE.messages;
        }
        await this.changed.changedWithin(systemClock, POLL_MS, signal);
        // The answer shows that the broker is not just slow.
        const answer = this.received.length === 0 ? await this.consumer?.lastMessageId() : undefined;
        if (answer !== undefined && answer.type !== 'answered') this.failure ??= reasonOf(answer);
        if (this.failure !== undefined) throw new Error(`${this.place}: ${this.failure}`);
        if (answer?.type === 'answered' && !isAfter(last, answer.markDelete)) return;
        for (const { ledgerId, entryId, bytes, ackSet } of this.received.splice(0)) {
          const position = { ledgerId, entryId };
          if (!isAfter(position, at))
            throw new Error(`${this.place}: a transaction was aborted while the backlog was read`);
          const count = countMessages(bytes);
          [at, polls, permits] = [position, 0, permits - count];
          if (ackSet !== undefined) visit({ position, bytes, ackSet });
          [messages, entries] =
            ackSet === undefined && isAfter(at, acknowledged) ? [messages + count, entries + 1] : [0, 0];
        }
      }
    } finally {
      this.received = undefined;
    }
  }
}
