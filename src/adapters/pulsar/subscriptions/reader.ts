/** Reads a segment without a durable subscription, and knows when it has read everything up to a position. */

import { countMessages, type SourcePosition } from '../../../core/entry/index.js';
import { messageOf } from '../../../core/errors.js';
import { systemClock } from '../../../platform/index.js';
import type { SegmentReader, StoredEntry } from '../../../ports/index.js';
import { type Consumer, type PulsarClient, reasonOf } from '../protocol/index.js';
import { newReaderName } from '../reader-name.js';
import { boundAt, isAfter, readerStart } from '../source/positions.js';

interface ReaderOptions {
  /** The Pulsar topic that stores the segment. */
  readonly topic: string;
  /** The name prefix of the temporary subscription. */
  readonly name: string;
  readonly after?: SourcePosition | undefined;
}

/** Maximum number of prefetched messages. */
const FLOW_MESSAGES = 1_000;
const POLL_MS = 50;
/** A reader that is silent before its end subscribes again after this time. */
const RESUBSCRIBE_MS = 2_000;
/** How long a read waits for its next entry. An open transaction holds back all later entries. */
export const SILENCE_MS = 60_000;

export async function openReader(
  client: PulsarClient,
  options: ReaderOptions,
  visit: (entry: StoredEntry) => void,
): Promise<SegmentReader> {
  const reader = new Reader(client, options, visit);
  await reader.subscribe();
  return reader;
}

class Reader implements SegmentReader {
  private consumer: Consumer | undefined;
  private failure: string | undefined;
  private isClosed = false;
  /** The last visited position, or the position after which reading began. */
  private visited: SourcePosition | undefined;
  /** The last entry that the current consumer has received and not yet acknowledged. */
  private unacknowledged: SourcePosition | undefined;

  constructor(
    private readonly client: PulsarClient,
    private readonly options: ReaderOptions,
    private readonly visit: (entry: StoredEntry) => void,
  ) {
    this.visited = options.after;
  }

  async reach(end: SourcePosition, signal: AbortSignal): Promise<void> {
    const { topic } = this.options;
    for (let silentMs = 0; ; ) {
      const { visited } = this;
      const isDone = await this.hasReached(end);
      if (this.failure !== undefined) throw new Error(`${topic} cannot be read: ${this.failure}`);
      if (isDone) return;
      await systemClock.sleep(POLL_MS, signal);
      silentMs = visited === this.visited ? silentMs + POLL_MS : 0;
      if (silentMs > SILENCE_MS) throw new Error(`${topic} delivers no more entries. A transaction may be open`);
      // While a segment is being sealed, the broker can stop a reader before the writes in flight are stored.
      if (silentMs > 0 && silentMs % RESUBSCRIBE_MS === 0) await this.subscribe();
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.consumer?.close();
  }

  /** Opens a consumer after the visited entries. The previous one is closed afterwards, so that no entry is deleted in between. */
  async subscribe(): Promise<void> {
    const { topic, name } = this.options;
    let opened: Consumer | undefined;
    let usedPermits = 0;
    const result = await this.client.subscribe(
      { topic, subscription: newReaderName(name), durable: false, from: readerStart(this.visited) },
      {
        onEntry: ({ ledgerId, entryId, bytes }) => {
          if (opened !== this.consumer) return;
          this.receive({ position: { ledgerId, entryId }, bytes });
          usedPermits += countMessages(bytes);
          if (usedPermits < FLOW_MESSAGES / 2) return;
          opened?.flow(usedPermits);
          usedPermits = 0;
        },
        onClosed: (closed) => {
          this.failure ??= reasonOf(closed);
        },
      },
    );
    if (result.type !== 'subscribed') throw new Error(`${topic} cannot be read: ${reasonOf(result)}`);
    if (this.isClosed) return result.consumer.close();
    const previous = this.consumer;
    opened = result.consumer;
    this.consumer = opened;
    this.unacknowledged = undefined;
    opened.flow(FLOW_MESSAGES);
    await previous?.close();
  }

  private receive(entry: StoredEntry): void {
    const { position } = entry;
    this.unacknowledged = position;
    if (this.failure !== undefined || !isAfter(position, this.visited)) return;
    this.visited = position;
    try {
      this.visit(entry);
    } catch (error) {
      this.failure = `entry ${position.ledgerId}:${position.entryId}: ${messageOf(error)}`;
    }
  }

  /** The broker acknowledges the markers that it skips. So the reader's own position shows when only markers are left. */
  private async hasReached(end: SourcePosition): Promise<boolean> {
    if (this.unacknowledged !== undefined) this.consumer?.ack('cumulative', [this.unacknowledged]);
    this.unacknowledged = undefined;
    if (!isAfter(end, this.visited)) return true;
    const answer = await this.consumer?.lastMessageId();
    return answer?.type === 'answered' && !isAfter(end, boundAt(answer.markDelete));
  }
}
