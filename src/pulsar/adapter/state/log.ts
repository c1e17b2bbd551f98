/**
 * Reads and writes the records of a compacted topic. All processes get them in the same order. A written record takes effect
 * when this process has read it from the topic, after all earlier records. When the connection ends, the records that are being
 * written may or may not be stored. The topic is then read again from its start.
 *
 * A compaction can overtake a reader. That reader never gets the deletions that the compaction has removed, and would keep their
 * keys for ever. So the topic is also read again after a gap in the records.
 */

import { encodeMessage, FIRST_POSITION, parseEntry } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { nativeCrc32c, RETRY, randomId, retry, Sequence } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import {
  type Closed,
  type Consumer,
  type OpenProducerResult,
  type Producer,
  type PulsarClient,
  type ReceivedEntry,
  reasonOf,
  SERVER_ERROR,
  type SendError,
  type SendReceipt,
} from '../protocol/index.js';
import { Gaps } from './gaps.js';
import { formatValue } from './records.js';

/** Builds in-memory state from the records of a compacted topic. */
export interface LogFollower<Verdict> {
  /** Clears the in-memory state. Called before the compacted topic is replayed from its start. */
  reset(): void;
  /**
   * Applies a record to the in-memory state; an empty payload deletes the key. If this process wrote the record, the write
   * resolves with the result, or rejects if the result is an error.
   */
  fold(key: string, payload: Uint8Array): Verdict | Error;
}

export interface StateLogOptions {
  readonly client: PulsarClient;
  /** The name of the topic, `persistent://tenant/namespace/name`. Compaction must be enabled. */
  readonly topic: string;
  /** The name of this process, unique among all running ones. */
  readonly process: string;
  readonly clock: Clock;
  /** Timeout for a write to appear in the state topic, in milliseconds. A timeout closes the connection. */
  readonly timeoutMs: number;
}

/** The number of records that can be on their way. It is high, so that a replay is quick and a compaction rarely overtakes the reader. */
const PERMITS = 10_000;
/** How long to retry opening the producer, in milliseconds. After a disconnect, the broker may still consider its name in use. */
const BUSY_MS = 3_000;
/** The time that a process has to read the topic again after a compaction, in milliseconds. Then it counts as disconnected. */
const REREAD_MS = 2_000;
/** Key of the dummy record that a process writes and reads back to confirm that it has read the state topic to its end. */
const MARK = 'mark';

class Overtaken extends Error {
  constructor() {
    super('the state topic: a compaction has removed records before this process had read them');
  }
}

/** Repeats a step that is safe to repeat, if a compaction has ended its session. */
async function despiteCompaction<T>(step: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await step();
    } catch (error) {
      if (!(error instanceof Overtaken)) throw error;
    }
  }
}

export class StateLog<Verdict> {
  private readonly gaps = new Gaps();
  private current: LogSession<Verdict> | undefined;
  private opening: Promise<LogSession<Verdict>> | undefined;
  private isClosed = false;
  private readonly syncs = new Sequence();
  private nextSync: Promise<void> | undefined;

  constructor(
    private readonly options: StateLogOptions,
    private readonly follower: LogFollower<Verdict>,
  ) {}

  /** True while the process is connected and reads new records. */
  get isFollowing(): boolean {
    return this.current?.isOpen === true;
  }

  /** True for a moment after a compaction has overtaken the reader. The state is incomplete then, but the broker has just answered. */
  get wasJustOvertaken(): boolean {
    const atMs = this.current?.overtakenAtMs;
    return atMs !== undefined && this.options.clock.now() - atMs < REREAD_MS;
  }

  /** Resolves when this process has applied all records written before this call. Rejects if it cannot confirm that. */
  async sync(): Promise<void> {
    // Catch up with the state topic: write a dummy record, and wait until our own reader receives it. Callers that arrive during
    // this round trip are batched into the next one.
    this.nextSync ??= this.syncs.run(async () => {
      this.nextSync = undefined;
      await this.put(MARK, undefined);
    });
    await this.nextSync;
    // Fail if the connection has just dropped: the in-memory state is incomplete until the state topic has been replayed.
    if (!this.isFollowing) throw new Error('the state topic: the connection has ended');
  }

  /**
   * Writes a record, or deletes the key if there is no value. Resolves with the result of applying the record to the local state.
   * After a rejection, it is unknown whether the record is stored.
   */
  async append(key: string, value: object | undefined): Promise<Verdict> {
    const session = await this.session();
    return session.append(key, value);
  }

  /** Like `append`, but a compaction does not make it fail. The record can then be stored twice. */
  async put(key: string, value: object | undefined): Promise<void> {
    await despiteCompaction(() => this.append(key, value));
  }

  /** Closes the connections. Unfinished writes reject. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.opening?.catch(() => undefined);
    await this.current?.end('the state log was closed');
  }

  private session(): Promise<LogSession<Verdict>> {
    if (this.isClosed) return Promise.reject(new Error('the state log was closed'));
    if (this.current?.isOpen) return Promise.resolve(this.current);
    this.opening ??= despiteCompaction(() => this.open()).finally(() => {
      this.opening = undefined;
    });
    return this.opening;
  }

  private async open(): Promise<LogSession<Verdict>> {
    this.follower.reset();
    this.gaps.restart();
    const session = new LogSession(this.options, this.follower, this.gaps);
    try {
      await session.start();
      await session.append(MARK, undefined);
    } catch (error) {
      await session.end(messageOf(error));
      throw error;
    }
    this.current = session;
    return session;
  }
}

interface Pending<Verdict> {
  readonly resolve: (verdict: Verdict) => void;
  readonly reject: (error: Error) => void;
  readonly atMs: number;
}

class LogSession<Verdict> {
  /** When a compaction has ended this session. */
  overtakenAtMs: number | undefined;
  /** The records that this process has sent to the state topic but not yet received from it, by sequence id. */
  private readonly pending = new Map<bigint, Pending<Verdict>>();
  /**
   * A random id in each written record, by which this connection recognises its own writes when reading the topic. The process
   * name is not enough: an earlier process with the same name may have left records with the same sequence ids.
   */
  private readonly writer = randomId();
  private readonly ending = new AbortController();
  private producer: Producer | undefined;
  private sequenceId = -1n;
  private reader: Consumer | undefined;
  private received = 0;
  /** The last sequence id that the broker has confirmed. */
  private stored = -1n;

  constructor(
    private readonly options: StateLogOptions,
    private readonly follower: LogFollower<Verdict>,
    private readonly gaps: Gaps,
  ) {}

  get isOpen(): boolean {
    return !this.ending.signal.aborted;
  }

  /** A stable producer name. Brokers allow one producer per name, so after a reconnect no old write can land after a new one. */
  private get producerName(): string {
    return `isthmus.state.${this.options.process}`;
  }

  async start(): Promise<void> {
    const { client, topic } = this.options;
    const onClosed = (closed: Closed) => void this.end(`the state topic: ${reasonOf(closed)}`);
    const opened = await this.openProducer(onClosed);
    if (opened.type !== 'opened') throw new Error(`the state topic: ${reasonOf(opened)}`);
    this.producer = opened.producer;
    // Continue from the last stored sequence id. Otherwise, broker deduplication would drop the new records.
    this.sequenceId = opened.producer.lastSequenceId;
    if (!this.isOpen) return this.closeBoth();
    const subscribed = await client.subscribe(
      { topic, subscription: this.producerName, durable: false, from: FIRST_POSITION, readCompacted: true },
      { onEntry: (entry) => this.receive(entry), onClosed },
    );
    if (subscribed.type !== 'subscribed') throw new Error(`the state topic: ${reasonOf(subscribed)}`);
    this.reader = subscribed.consumer;
    if (!this.isOpen) return this.closeBoth();
    this.reader.flow(PERMITS);
    void this.watch();
  }

  /** Opens the state topic's producer. Retries while the broker still reserves the producer name for a dead connection. */
  private async openProducer(onClosed: (closed: Closed) => void): Promise<OpenProducerResult> {
    const { client, topic, clock } = this.options;
    const onSendError = ({ message }: SendError) => void this.end(`the state topic: ${message}`);
    const onReceipt = ({ sequenceId }: SendReceipt) => {
      this.stored = sequenceId;
    };
    const events = { onReceipt, onSendError, onClosed };
    const options = { topic, name: this.producerName, connection: 'control' } as const;
    const isFailure = (opened: OpenProducerResult) =>
      opened.type === 'refused' && opened.code === SERVER_ERROR.producerBusy;
    const policy = { ...RETRY.moment, forMs: BUSY_MS };
    return retry(() => client.openProducer(options, events), policy, { clock, signal: this.ending.signal, isFailure });
  }

  append(key: string, value: object | undefined): Promise<Verdict> {
    const { producer } = this;
    // The error shows whether a compaction has ended the session. In that case, the caller tries again at once.
    if (!this.isOpen) return Promise.reject(this.ending.signal.reason);
    if (producer === undefined) return Promise.reject(new Error('the state topic is not open'));
    const { clock } = this.options;
    const sequenceId = ++this.sequenceId;
    const outer = { producerName: this.writer, sequenceId, publishTimeMs: clock.now(), partitionKey: key };
    return new Promise((resolve, reject) => {
      producer.send(
        sequenceId,
        1,
        encodeMessage(formatValue(value), { outer, stamp: false, codecs: { crc32c: nativeCrc32c } }),
      );
      this.pending.set(sequenceId, { resolve, reject, atMs: clock.now() });
    });
  }

  private receive(entry: ReceivedEntry): void {
    if (!this.isOpen) return;
    if (++this.received % (PERMITS / 2) === 0) this.reader?.flow(PERMITS / 2);
    try {
      const { metadata, payload } = parseEntry(entry.bytes);
      const { partitionKey, producerName, sequenceId } = metadata;
      const [oldest = sequenceId] = producerName === this.writer ? this.pending.keys() : [];
      if (this.gaps.isBefore(entry, metadata, payload.length === 0) || oldest < sequenceId)
        return void this.end(new Overtaken());
      if (partitionKey === undefined) return;
      const verdict = this.follower.fold(partitionKey, payload);
      if (producerName !== this.writer) return;
      if (verdict instanceof Error) this.pending.get(sequenceId)?.reject(verdict);
      else this.pending.get(sequenceId)?.resolve(verdict);
      this.pending.delete(sequenceId);
    } catch (error) {
      void this.end(`the state topic cannot be read: ${messageOf(error)}`);
    }
  }

  /** Detects a hung connection: disconnects if a record written to the state topic does not reach our own reader in time. */
  private async watch(): Promise<void> {
    const { clock, timeoutMs } = this.options;
    const { signal } = this.ending;
    while (this.isOpen) {
      await clock.sleep(timeoutMs / 4, signal).catch(() => undefined);
      const [oldest] = this.pending;
      if (oldest === undefined) continue;
      const waitedMs = clock.now() - oldest[1].atMs;
      if (waitedMs >= timeoutMs) void this.end(`the state topic: nothing was read back for ${timeoutMs} ms`);
      // A compaction may have removed the stored record. Only a later one can show that.
      else if (waitedMs >= timeoutMs / 4 && oldest[0] <= this.stored)
        this.append(MARK, undefined).catch(() => undefined);
    }
  }

  async end(reason: string | Overtaken): Promise<void> {
    if (!this.isOpen) return;
    const error = typeof reason === 'string' ? new Error(reason) : reason;
    if (reason instanceof Overtaken) this.overtakenAtMs = this.options.clock.now();
    this.ending.abort(error);
    for (const { reject } of this.pending.values()) reject(error);
    this.pending.clear();
    await this.closeBoth();
  }

  private async closeBoth(): Promise<void> {
    await Promise.all([this.producer?.close(), this.reader?.close()]);
  }
}
