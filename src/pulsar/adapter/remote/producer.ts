/**
 * Sends the entries of one source segment to one segment of the destination. Results are reported in the order of the sends.
 * After a failed send, a broker may still store later ones. So this producer stops at the first failure, and reports all later
 * sends as failed too. The replicator then reads the segment to find out which entries are stored, and opens a new producer.
 */

import { type EntryBuffers, encodeMessage, type SourcePosition } from '../../../modules/entry/index.js';
import { after, timeOfDay } from '../../../platform/index.js';
import { Fifo } from '../../../supervisor/core/replication/index.js';
import type { Clock, RemoteProducer, Send, SendResult } from '../../../supervisor/ports/index.js';
import { isClassic } from '../admin/index.js';
import {
  type Closed,
  exceeds,
  type OpenProducerResult,
  type Producer,
  type ProducerEvents,
  type ProducerOptions,
  type PulsarClient,
  reasonOf,
  SERVER_ERROR,
  type SendError,
  type SendReceipt,
} from '../protocol/index.js';
import { Demands, traitsOf } from './demands.js';
import { type OpenFailure, openFailure, sendFailure } from './failures.js';

/** The marker type of barriers, which are entries that all consumers skip. Pulsar does not use this number. */
const BARRIER_MARKER_TYPE = 1000;
/** A topic that requires encryption refuses entries that name no key. A barrier has no payload, so this key is never used. */
const BARRIER_KEYS = [{ key: 'none', value: new Uint8Array(0) }];

/** Multiplier for the send timeout while the broker is still answering other producers on the same connection. */
const PATIENCE = 10;

export interface ProducerPlace {
  readonly client: PulsarClient;
  readonly topic: string;
  readonly name: string;
  /**
   * Barriers are marked as copies from this cluster. Otherwise Pulsar's own replicator would send them on. The other broker stores
   * such a marker and answers with an error, so the replicator would repeat it, and all sends on its connection, for ever.
   */
  readonly sourceCluster: string;
  /** See `ProducerOptions.isMovable`. */
  readonly isMovable?: boolean;
  readonly clock: Clock;
  /** Send timeout in milliseconds. If the broker answers no send for this long, sends in flight get the result `ambiguous`. */
  readonly sendTimeoutMs: number;
  /** Returns the size of the largest allowed entry, in bytes. The argument is the broker's own limit. */
  maxEntryBytes(maxMessageBytes: number): number;
  /** Changes a copy just before it is sent. The size limit applies to the copy as it was before. Default: no change. */
  readonly rename?: ((copy: EntryBuffers) => EntryBuffers) | undefined;
  /** Called when the producer starts closing. The promise resolves once the producer name can be reused. */
  onClosing(closed: Promise<void>): void;
  /** Called once, at `close`, also if the broker has ended the producer before. */
  onEnd?(): void;
}

export type OpenedProducer = { readonly type: 'opened'; readonly producer: RemoteProducer } | OpenFailure;

export async function openProducer(
  place: ProducerPlace,
  onResult: (result: SendResult) => void,
): Promise<OpenedProducer> {
  let producer: SegmentProducer | undefined;
  const { topic, name, isMovable = false } = place;
  const opened = await openLink(
    place.client,
    { topic, name, isMovable, asksForTransactions: !isClassic(topic) },
    {
      onReceipt: (receipt) => producer?.onReceipt(receipt),
      onSendError: (error) => producer?.onSendError(error),
      onClosed: (closed) => producer?.onClosed(closed),
    },
  );
  if (opened.type !== 'opened') return openFailure(opened);
  producer = new SegmentProducer(place, opened.producer, onResult);
  producer.takesMarkers = await takesMarkers(place.topic, opened.producer);
  return { type: 'opened', producer };
}

/**
 * Opens a producer that the policies of the topic accept. It forwards entries as their producers have encrypted them, and each
 * entry names its own schema. If the topic enforces a schema, the producer names the latest one that the topic already has.
 */
export async function openLink(
  client: PulsarClient,
  given: ProducerOptions,
  events: ProducerEvents,
): Promise<OpenProducerResult> {
  const options = { ...given, encrypted: true };
  const opened = await client.openProducer(options, events);
  if (opened.type !== 'refused' || opened.code !== SERVER_ERROR.incompatibleSchema) return opened;
  const latest = await client.getSchema(options.topic);
  return latest.type === 'found' ? client.openProducer({ ...options, schema: latest.schema }, events) : opened;
}

/** An entry that was sent or waits to be sent, and has no result yet. */
interface InLine {
  readonly sequenceId: bigint;
  readonly buffers: EntryBuffers;
  readonly report: (result: SendResult) => void;
  /** Only barriers have this. It is called if the producer is closed before the barrier has a result. */
  readonly dropped: (() => void) | undefined;
  failure?: SendResult;
}

class SegmentProducer implements RemoteProducer, ProducerEvents {
  takesMarkers = false;
  /** The pending sends, in order: first those in flight, then the queued ones. */
  private readonly line = new Fifo<InLine>();
  private sent = 0;
  /** The sequence id of the next send. It only has to increase, because isthmus does not rely on broker deduplication. */
  private nextSequenceId: bigint;
  private readonly maxEntryBytes: number;
  private isFull = false;
  private readonly demands = new Demands();
  /** The send that the broker may refuse. No later one is sent until it is stored. */
  private onTrial: InLine | undefined;
  /** True once this producer has failed. It then sends no more entries. */
  private isStopped = false;
  private isProbing = false;
  private rest: SendResult | undefined;
  private isTelling = false;
  private lastAnswerMs = 0;
  private cancelWatch: (() => void) | undefined;
  private isLinkClosed = false;
  private isClosed = false;

  constructor(
    private readonly place: ProducerPlace,
    private readonly link: Producer,
    private readonly onResult: (result: SendResult) => void,
  ) {
    this.nextSequenceId = link.lastSequenceId + 1n;
    this.maxEntryBytes = place.maxEntryBytes(link.maxMessageBytes);
  }

  get connectionKey(): object | undefined {
    return this.link.connectionKey;
  }

  send({ buffers }: Send): void {
    this.add(buffers, this.onResult);
  }

  barrier(publishTimeMs = Number.POSITIVE_INFINITY): Promise<SourcePosition> {
    const { name, clock } = this.place;
    const outer = {
      producerName: name,
      sequenceId: this.nextSequenceId,
      // A seek by time and a time to live find nothing if the first entry of a topic is younger than the time that they search.
      publishTimeMs: Math.min(publishTimeMs, timeOfDay(clock)),
      replicatedFrom: this.place.sourceCluster,
      markerType: BARRIER_MARKER_TYPE,
      encryptionKeys: BARRIER_KEYS,
    };
    const buffers = encodeMessage(new Uint8Array(0), { outer, stamp: false });
    return new Promise((resolve, reject) => {
      const dropped = () => reject(new Error('the producer is closed'));
      if (this.isClosed) return dropped();
      const report = (result: SendResult) => {
        if (result.type === 'stored' && result.at !== undefined) resolve(result.at);
        else reject(new Error(`the barrier is ${result.type}${'reason' in result ? `: ${result.reason}` : ''}`));
      };
      this.add(buffers, report, dropped);
    });
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    this.place.onEnd?.();
    this.cancelWatch?.();
    for (const { dropped } of this.line.takeAll()) dropped?.();
    // Do not close a producer that has already ended on the broker: another producer may use its name now.
    if (this.isLinkClosed) return;
    const closed = this.link.close();
    this.place.onClosing(closed);
    await closed;
  }

  onReceipt({ sequenceId, at }: SendReceipt): void {
    const head = this.line.first;
    if (this.rest !== undefined || this.isProbing || head === undefined) return;
    this.lastAnswerMs = this.place.clock.now();
    if (head.sequenceId !== sequenceId) {
      return this.fail({ type: 'ambiguous', reason: `receipt ${sequenceId} came before receipt ${head.sequenceId}` });
    }
    if (at === undefined) {
      // Broker deduplication dropped this send, because the broker has seen a higher sequence id. That does not prove that the
      // same entry was stored before, so the result is ambiguous.
      return this.fail({ type: 'ambiguous', reason: 'the broker has stored a higher sequence id already' });
    }
    this.line.shift();
    this.sent--;
    head.report({ type: 'stored', at });
    this.failHead();
    if (head !== this.onTrial || this.isClosed) return;
    this.onTrial = undefined;
    this.pump();
  }

  onSendError(error: SendError): void {
    const head = this.line.first;
    if (this.rest !== undefined || head === undefined) return;
    this.lastAnswerMs = this.place.clock.now();
    // Record the send error, but report it only after the results of all earlier sends, whose receipts may still arrive.
    const failed = this.line.at(Number(error.sequenceId - head.sequenceId));
    if (failed === undefined) return;
    this.isStopped = true;
    failed.failure ??= sendFailure(error);
    this.failHead();
  }

  onClosed(closed: Closed): void {
    this.isLinkClosed = true;
    this.isStopped = true;
    if (this.isClosed || this.rest !== undefined) return;
    const failure: SendResult = { type: 'ambiguous', reason: reasonOf(closed) };
    // Fail the pending sends without waiting for their receipts, because a closed producer receives none.
    if (closed.type === 'closedByBroker') void this.failUnlessSealed(failure);
    else this.fail(failure);
  }

  private add(buffers: EntryBuffers, report: (result: SendResult) => void, dropped?: () => void): void {
    if (this.isClosed) return;
    const sequenceId = this.nextSequenceId++;
    this.line.push({ sequenceId, buffers, report, dropped });
    if (this.rest === undefined) this.pump();
    else this.tellRest();
  }

  private pump(): void {
    while (!this.isFull && !this.isStopped && this.onTrial === undefined) {
      const next = this.line.at(this.sent);
      if (next === undefined) return;
      const { sequenceId, buffers, dropped } = next;
      const traits = traitsOf(buffers);
      const { bytes, messages } = traits;
      if (exceeds(buffers, this.maxEntryBytes)) {
        this.isStopped = true;
        next.failure = { type: 'tooLarge', reason: `an entry of ${bytes} bytes; the limit is ${this.maxEntryBytes}` };
        return this.failHead();
      }
      if (this.sent++ === 0) {
        this.lastAnswerMs = this.place.clock.now();
        this.watchSilence(this.link.inFlightBytes, this.lastAnswerMs);
      }
      if (this.demands.raise(traits)) this.onTrial = next;
      const isBarrier = dropped !== undefined;
      const stored = isBarrier ? buffers : (this.place.rename?.(buffers) ?? buffers);
      if (!this.link.send(sequenceId, messages, stored, isBarrier && this.takesMarkers, traits.isChunk))
        this.waitForRoom();
    }
  }

  private waitForRoom(): void {
    this.isFull = true;
    void this.link.room().then(() => {
      this.isFull = false;
      if (!this.isClosed) this.pump();
    });
  }

  /** If the oldest pending send has failed, fails all pending sends. */
  private failHead(): void {
    const failure = this.line.first?.failure;
    if (failure === undefined) return;
    if (failure.type === 'ambiguous') void this.failUnlessSealed(failure);
    else this.fail(failure);
  }

  /**
   * Fails the pending sends with `sealed` if the segment is sealed, and with `failure` otherwise. Probes for the seal by opening
   * another producer, which the broker refuses with a distinct error code on a sealed segment. A classic topic is not probed,
   * because the producer would create it again if it was deleted.
   */
  private async failUnlessSealed(failure: SendResult): Promise<void> {
    if (this.isProbing) return;
    const { client, topic } = this.place;
    if (isClassic(topic)) return this.fail(failure);
    this.isProbing = true;
    const probe = await openLink(client, { topic }, NO_EVENTS);
    if (probe.type === 'opened') void probe.producer.close();
    const isSealed = probe.type === 'refused' && probe.code === SERVER_ERROR.topicTerminated;
    this.fail(isSealed ? { type: 'sealed', reason: reasonOf(probe) } : failure);
  }

  private fail(failure: SendResult): void {
    if (this.isClosed || this.rest !== undefined) return;
    this.isStopped = true;
    this.cancelWatch?.();
    this.rest = resultAfter(failure);
    const head = this.line.shift();
    this.isTelling = true;
    try {
      head?.report(failure);
    } finally {
      this.isTelling = false;
    }
    this.tellRest();
  }

  /** Fails all pending sends, including those that result callbacks add in the meantime. */
  private tellRest(): void {
    const { rest } = this;
    if (this.isTelling || rest === undefined) return;
    this.isTelling = true;
    try {
      for (let next = this.line.shift(); next !== undefined; next = this.line.shift()) next.report(rest);
    } finally {
      this.isTelling = false;
    }
  }

  /**
   * Fails the producer if the broker does not answer for too long. Waits longer while other producers on the connection get
   * answers, because a broker with a publish limit serves one producer after the other.
   */
  private watchSilence(inFlightBytes: number, movedAtMs: number): void {
    const { clock, sendTimeoutMs } = this.place;
    this.cancelWatch ??= after(clock, sendTimeoutMs / 4, () => {
      this.cancelWatch = undefined;
      if (this.sent === 0) return;
      const nowMs = clock.now();
      const lastMoveMs = this.link.inFlightBytes === inFlightBytes ? movedAtMs : nowMs;
      const silentMs = nowMs - this.lastAnswerMs;
      const limitMs = nowMs - lastMoveMs < sendTimeoutMs ? PATIENCE * sendTimeoutMs : sendTimeoutMs;
      if (silentMs < limitMs) this.watchSilence(this.link.inFlightBytes, lastMoveMs);
      else this.fail({ type: 'ambiguous', reason: `no answer for ${silentMs} ms` });
    });
  }
}

/**
 * True if barriers are sent with the marker flag. Without it, readers, table views and checkpoint consumers wait for a barrier that
 * is the last entry. Segments on a broker with transactions are the exception: there, readers do not wait for it, and with the flag no
 * consumer could pass it until a message follows.
 */
async function takesMarkers(topic: string, link: Producer): Promise<boolean> {
  return isClassic(topic) || (await link.mayHaveTransactions?.()) === false;
}

const NO_EVENTS: ProducerEvents = {
  onReceipt: () => undefined,
  onSendError: () => undefined,
  onClosed: () => undefined,
};

/**
 * Given one failed send, returns the result to report for the sends that followed it. If the broker refused just that one entry,
 * the result is `ambiguous`, because the later entries may be stored. Any other failure applies to them unchanged.
 */
function resultAfter(failure: SendResult): SendResult {
  if (failure.type !== 'rejected' && failure.type !== 'tooLarge') return failure;
  return { type: 'ambiguous', reason: `an entry before it is ${failure.type}: ${failure.reason}` };
}
