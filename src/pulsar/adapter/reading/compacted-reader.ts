/** Reads the compacted view of a partition. Its entries keep the positions that they had in the log. */

import { isAfter, type SourcePosition, withoutCompactedOut } from '../../../modules/entry/index.js';
import { defaultCodecs, Notifier, onNextTurn, systemClock } from '../../../platform/index.js';
import type { MemoryBudget } from '../../../supervisor/core/replication/index.js';
import { firstEntries } from '../../../supervisor/core/replication/index.js';
import type { ReadLimits, StoredEntry } from '../../../supervisor/ports/index.js';
import { type Consumer, type PulsarClient, reasonOf } from '../protocol/index.js';
import type { PacedFlow } from './paced-flow.js';
import { entryAt, readerStart } from './positions.js';
import { Prefetch } from './prefetch.js';
import { ReaderMemory } from './reader-memory.js';
import { newReaderName } from './reader-name.js';

/** The reader asks for about this many bytes at once, if the memory budget allows it. */
const PREFETCH_BYTES = 4 * 1024 * 1024;
const MAX_PERMITS = 10_000;
const POLL_MS = 100;

interface ReaderOptions {
  readonly client: Pick<PulsarClient, 'subscribe'> & { readonly memory?: MemoryBudget | undefined };
  readonly topic: string;
  /** The name prefix of the temporary subscription. */
  readonly name: string;
  /** The last position that is read. */
  readonly end: SourcePosition;
  /** Keeps the reader to its share of a dispatch rate. */
  readonly flow?: PacedFlow | undefined;
}

/** Reads once, from one position on. It acknowledges nothing, because that could move it to the first entry of the log. */
export class CompactedReader {
  private readonly memory: ReaderMemory | undefined;
  private readonly buffer: Prefetch;
  private newest: SourcePosition | undefined;
  private failure: string | undefined;
  private readonly changed = new Notifier();
  private readonly consumer: Promise<Consumer>;

  /** `at` is the position after which the next read begins. */
  constructor(
    private readonly options: ReaderOptions,
    public at: SourcePosition | undefined,
  ) {
    this.newest = at;
    this.memory = options.client.memory && new ReaderMemory(options.client.memory, systemClock);
    this.buffer = new Prefetch(PREFETCH_BYTES, undefined, 0, this.memory);
    this.consumer = this.subscribe();
  }

  /** Returns the next entries, or none at the end. */
  async read({ signal, ...limits }: ReadLimits & { readonly signal: AbortSignal }): Promise<readonly StoredEntry[]> {
    const { topic, end, flow } = this.options;
    const [consumer, codecs] = await Promise.all([this.consumer, defaultCodecs()]);
    while (this.buffer.isEmpty && isAfter(end, this.newest)) {
      if (this.failure !== undefined) throw new Error(`reading the compacted view of ${topic}: ${this.failure}`);
      this.buffer.isAwaited = true;
      const permits =
        flow && this.buffer.hasPermits ? 0 : this.buffer.grant(flow ? await flow.next(consumer, signal) : MAX_PERMITS);
      if (permits > 0) consumer.flow(permits);
      await this.changed.changedWithin(systemClock, POLL_MS, signal);
      // Let more entries arrive, because each read has its cost.
      await new Promise<void>(onNextTurn);
      if (this.buffer.isEmpty && (await this.hasAll(consumer))) break;
    }
    signal.throwIfAborted();
    const entries = this.buffer.take(firstEntries(this.buffer.entries, limits).length);
    this.at = entries.at(-1)?.position ?? this.at;
    return entries.map(({ position, bytes }) => ({ position, bytes: withoutCompactedOut(bytes, codecs) }));
  }

  async close(): Promise<void> {
    this.memory?.close();
    await (await this.consumer.catch(() => undefined))?.close();
  }

  /** If the log has no entry after the view, the broker names the last entry of the view. */
  private async hasAll(consumer: Consumer): Promise<boolean> {
    const answer = await consumer.lastMessageId();
    return answer.type === 'answered' && !isAfter(entryAt(answer.last), this.newest);
  }

  private async subscribe(): Promise<Consumer> {
    const { client, topic, name, end } = this.options;
    const from = readerStart(this.at);
    const result = await client.subscribe(
      {
        topic,
        subscription: newReaderName(name),
        durable: false,
        from,
        readCompacted: true,
        connection: 'reading',
      },
      {
        onEntry: ({ ledgerId, entryId, bytes }) => {
          const position = { ledgerId, entryId };
          const isNew = isAfter(position, this.newest);
          if (isNew) this.newest = position;
          this.options.flow?.received(bytes);
          this.buffer.receive({ position, bytes }, isNew && !isAfter(position, end));
          this.changed.wake();
        },
        onClosed: (closed) => {
          this.failure = reasonOf(closed);
          this.changed.wake();
        },
      },
    );
    if (result.type !== 'subscribed') throw new Error(`reading the compacted view of ${topic}: ${reasonOf(result)}`);
    return result.consumer;
  }
}
