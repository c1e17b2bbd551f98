/** Publishes messages to the active segments of a topic, and follows splits and merges. */
import {
  type Codecs,
  type CompressionType,
  DEFAULT_MAX_MESSAGES,
  joinBuffers,
  type MessageFields,
} from '../../core/entry/index.js';
import { checkInteger, IsthmusError, show } from '../../core/errors.js';
import type { Layout } from '../../core/layout/index.js';
import { writeEntries } from '../../core/routing/index.js';
import { after, getOrCreate } from '../../platform/index.js';
import { checkName } from './format.js';
import type { Transaction } from './records.js';
import type { TopicState, TopicStore } from './topic-store.js';

export interface ProducerOptions {
  /** How entries are compressed. By default, they are not. */
  readonly compression?: CompressionType;
  /** How long a send waits for the segments that replace a sealed one, in milliseconds; default 30,000. */
  readonly layoutTimeoutMs?: number;
}

export interface SendOptions {
  /**
   * Numbers the sends of this producer name: 1, 2, 3 and so on. A send whose number is already stored does nothing. So a send can
   * be repeated after a failure or a crash. A send that leaves out a number is refused.
   */
  readonly sequence?: number;
}

export interface Producer {
  /**
   * Stores all messages or none, after those of earlier calls. Resolves when they survive a crash. Rejects with `tooLarge` or
   * `invalidArgument` before anything is stored. After an error of the storage, the messages may be stored or not, and the calls
   * that are waiting reject too. Do not change the messages before the call has settled.
   */
  send(messages: readonly MessageFields[], options?: SendOptions): Promise<void>;
  /** The highest `sequence` that is stored for this producer name; 0 if there is none. */
  lastSequence(): Promise<number>;
}

/** Entries stay this far below the limit, because a replicator adds the name of the cluster and a position. */
export const STAMP_BYTES = 512;
/** Waiting sends share a transaction until it has this many bytes. */
const GROUP_BYTES = 4 * 1024 * 1024;

interface Pending {
  readonly messages: readonly MessageFields[];
  readonly sequence: number | undefined;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface Encoded {
  readonly send: Pending;
  readonly entries: readonly { readonly segmentId: number; readonly bytes: Uint8Array }[];
}

export class TopicProducer implements Producer {
  private readonly waiting: Pending[] = [];
  private readonly layoutTimeoutMs: number;
  private isWriting = false;

  constructor(
    private readonly topic: TopicStore,
    private readonly name: string,
    private readonly codecs: Codecs,
    private readonly options: ProducerOptions,
  ) {
    checkName('producer', name);
    this.layoutTimeoutMs = checkInteger('layoutTimeoutMs', options.layoutTimeoutMs ?? 30_000);
  }

  send(messages: readonly MessageFields[], { sequence }: SendOptions = {}): Promise<void> {
    return new Promise((resolve, reject) => {
      if (!Array.isArray(messages)) {
        throw new IsthmusError('invalidArgument', `messages is ${show(messages)}: must be a list`);
      }
      if (sequence !== undefined) checkInteger('sequence', sequence, 1);
      this.waiting.push({ messages, sequence, resolve, reject });
      if (!this.isWriting) void this.writeAll();
    });
  }

  async lastSequence(): Promise<number> {
    return new Map(await this.topic.records.get(this.topic.keys.sequences)).get(this.name) ?? 0;
  }

  private async writeAll(): Promise<void> {
    this.isWriting = true;
    try {
      while (this.waiting.length > 0) await this.writeGroup(this.topic.known ?? (await this.topic.state()));
    } catch (error) {
      // Later sends fail too, because they would otherwise overtake the failed ones.
      for (const { reject } of this.waiting.splice(0)) reject(error);
    }
    this.isWriting = false;
  }

  /** Writes the first waiting sends in one transaction. If the layout is outdated, waits for the next one instead. */
  private async writeGroup(state: TopicState): Promise<void> {
    const { keys, records } = this.topic;
    const group = this.encodeGroup(state.layout);
    if (group.length === 0) return;
    const segmentIds = new Set(group.flatMap(({ entries }) => entries.map(({ segmentId }) => segmentId)));
    const locked: string[] = Array.from(segmentIds, (segmentId) => keys.segment(segmentId));
    if (group.some(({ send }) => send.sequence !== undefined)) locked.push(keys.sequences);
    const refused = await records.update(locked, (transaction) => {
      const isOpen = (segmentId: number) => {
        const segment = transaction.get(keys.segment(segmentId));
        return segment?.generation === state.generation && !segment.sealed;
      };
      return [...segmentIds].every(isOpen) ? this.append(transaction, state.generation, group) : undefined;
    });
    if (refused === undefined) return this.waitForLayout(state);
    for (const send of this.waiting.splice(0, group.length)) {
      if (refused.has(send)) send.reject(refused.get(send));
      else send.resolve();
    }
  }

  /** Encodes the first waiting sends. An invalid send is rejected, and leaves the queue. */
  private encodeGroup(layout: Layout): Encoded[] {
    const group: Encoded[] = [];
    let size = 0;
    for (let send = this.waiting[0]; send !== undefined && size < GROUP_BYTES; send = this.waiting[group.length]) {
      try {
        const entries = this.encode(layout, send.messages);
        for (const { bytes } of entries) size += bytes.length;
        group.push({ send, entries });
      } catch (error) {
        this.waiting.splice(group.length, 1);
        send.reject(error);
      }
    }
    return group;
  }

  /** Halves the list of messages until each entry fits. */
  private encode(layout: Layout, messages: readonly MessageFields[]): Encoded['entries'] {
    const { clock } = this.topic.records;
    const { maxEntryBytes, segmentHash } = this.topic.settings;
    const { compression = 'none' } = this.options;
    const publishTimeMs = clock.timeOfDay?.() ?? clock.now();
    const options = { producerName: this.name, publishTimeMs, compression, codecs: this.codecs, segmentHash };
    const halves = () => {
      const half = messages.length >> 1;
      return [...this.encode(layout, messages.slice(0, half)), ...this.encode(layout, messages.slice(half))];
    };
    if (messages.length > DEFAULT_MAX_MESSAGES) return halves();
    const entries = writeEntries(layout, messages, options).map(({ segmentId, buffers }) => {
      return { segmentId, bytes: joinBuffers(buffers) };
    });
    const limit = maxEntryBytes - STAMP_BYTES;
    const large = entries.find(({ bytes }) => bytes.length > limit);
    if (large === undefined) return entries;
    if (messages.length > 1) return halves();
    throw new IsthmusError('tooLarge', `a message needs ${large.bytes.length} bytes; the limit is ${limit}`);
  }

  /** Appends the sends that are new. Returns the errors of those that leave out a sequence number. */
  private append(transaction: Transaction, generation: number, group: readonly Encoded[]): Map<Pending, Error> {
    const { topic, name } = this;
    const refused = new Map<Pending, Error>();
    const bySegment = new Map<number, Uint8Array[]>();
    for (const { send, entries } of group) {
      if (send.sequence !== undefined) {
        const sequences = new Map(transaction.get(topic.keys.sequences));
        const expected = (sequences.get(name) ?? 0) + 1;
        if (send.sequence > expected) {
          const rule = `the next one of producer ${show(name)} is ${expected}`;
          refused.set(send, new IsthmusError('invalidArgument', `sequence is ${send.sequence}: ${rule}`));
        }
        if (send.sequence !== expected) continue;
        transaction.put(topic.keys.sequences, [...sequences.set(name, expected)]);
      }
      for (const { segmentId, bytes } of entries) getOrCreate(bySegment, segmentId, () => []).push(bytes);
    }
    for (const [segmentId, entries] of bySegment) {
      topic.append(transaction, segmentId, topic.segmentIn(transaction, segmentId, generation), entries);
    }
    return refused;
  }

  /** A controller seals a segment before it stores the next layout. If it crashes in between, the next controller does that. */
  private async waitForLayout(state: TopicState): Promise<void> {
    const { topic, layoutTimeoutMs } = this;
    const timeout = new AbortController();
    const cancel = after(topic.records.clock, layoutTimeoutMs, () => {
      const what = `has a sealed segment, and no layout has replaced it within ${layoutTimeoutMs} ms`;
      timeout.abort(topic.error(`${what}: start its layout controller`));
    });
    await topic.nextState(state, timeout.signal).finally(cancel);
  }
}
