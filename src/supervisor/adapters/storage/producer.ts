/** Publishes messages to the active segments of a topic, and follows splits and merges. */

import {
  type Codecs,
  type CompressionType,
  DEFAULT_MAX_MESSAGES,
  DEFAULT_MAX_UNCOMPRESSED_BYTES,
  joinBuffers,
  type MessageFields,
  parseEntry,
} from '../../../modules/entry/index.js';
import { checkInteger, IsthmusError, show } from '../../../modules/errors.js';
import { timeOfDay, within } from '../../../platform/index.js';
import { writeEntries } from '../../core/routing/index.js';
import { updateWithReceipt } from './broker-receipts.js';
import { Fingerprints, fingerprintKeys, fingerprintOf, type Reuse } from './fingerprints.js';
import { checkName } from './format.js';
import { onlyTooLarge, STAMP_BYTES } from './limits.js';
import { checkMessages } from './message-check.js';
import type { Transaction } from './records.js';
import { clearOutdatedSequences, hasOutdatedSequences, Sequences } from './sequences.js';
import type { TopicState, TopicStore } from './topic-store.js';

/** How a producer compresses entries, and how long it waits for a layout change. */
export interface ProducerOptions {
  /** How entries are compressed. By default, they are not. */
  readonly compression?: CompressionType;
  /** How long a send waits for the segments that replace a sealed one, in milliseconds; default 30,000. */
  readonly layoutTimeoutMs?: number;
}

/** The options of one send. */
export interface SendOptions {
  /**
   * Numbers the sends of this producer name: 1, 2, 3 and so on. A send that repeats a stored number with the same
   * payloads and keys does nothing, so you can retry after a failure or a crash. Event times and properties may differ;
   * those of the stored send stay. A send that leaves out a number is refused.
   *
   * Other payloads or keys are refused with `invalidState`, under the first 10 and the last 10,000 numbers; after a week
   * of silence, under the first and the last 10. Any other used number counts as a retry, unless the name has been refused
   * since that send. So instances that send different messages need different producer names.
   */
  readonly sequence?: number;
}

/** Publishes messages to a topic, and follows its splits and merges. */
export interface Producer {
  /**
   * Stores all messages or none, after those of earlier calls. Resolves when they survive a crash. Rejects with `tooLarge` or
   * `invalidArgument` before anything is stored. The list and its messages are copied, so you may use them again at once. The
   * buffers `payload` and `orderingKey` are not copied: do not change them before the call has settled.
   *
   * If the storage fails during the commit of a send without `sequence`, the call waits up to 30 s for the storage, and resolves if
   * it finds the messages stored. If it rejects with the error of the storage, they may still be stored, and the calls that are
   * waiting reject too.
   */
  send(messages: readonly MessageFields[], options?: SendOptions): Promise<void>;
  /** The highest `sequence` that is stored for this producer name; 0 if there is none. */
  lastSequence(): Promise<number>;
}

interface Pending {
  readonly messages: readonly MessageFields[];
  readonly numbered: { readonly sequence: number; readonly fingerprint: string } | undefined;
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
  private readonly sequences: Sequences;
  private isWriting = false;

  constructor(
    private readonly topic: TopicStore,
    private readonly name: string,
    private readonly codecs: Codecs,
    private readonly options: ProducerOptions,
  ) {
    this.sequences = new Sequences(topic.keys, checkName('producer', name));
    this.layoutTimeoutMs = checkInteger('layoutTimeoutMs', options.layoutTimeoutMs ?? 30_000);
  }

  send(messages: readonly MessageFields[], { sequence }: SendOptions = {}): Promise<void> {
    return new Promise((resolve, reject) => {
      checkMessages(messages);
      this.checkSizes(messages);
      if (sequence !== undefined) checkInteger('sequence', sequence, 1);
      const copies = messages.map(copyOf);
      const numbered = sequence === undefined ? undefined : { sequence, fingerprint: fingerprintOf(copies) };
      this.waiting.push({ messages: copies, numbered, resolve, reject });
      if (!this.isWriting) void this.writeAll();
    });
  }

  async lastSequence(): Promise<number> {
    const { keys, records } = this.topic;
    const values = await records.read([keys.topic, ...this.sequences.keys]);
    return this.sequences.last(values, values.get(keys.topic)?.generation);
  }

  /** Refuses a payload that cannot fit, before any message is copied or compressed. */
  private checkSizes(messages: readonly MessageFields[]): void {
    const isCompressed = (this.options.compression ?? 'none') !== 'none';
    for (const { payload } of messages) {
      const excess = excessOf(isCompressed ? 0 : payload.length, payload.length, this.topic.settings.maxEntryBytes);
      if (excess !== undefined) throw new IsthmusError('tooLarge', `a message needs at least ${excess}`);
    }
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
  private async writeGroup(state: TopicState, group = this.encodeGroup(state)): Promise<void> {
    if (group.length === 0) return;
    let refused = await this.store(state, group, true).catch(onlyTooLarge);
    // A send that fills a transaction goes without its fingerprint. A refusal would block all later numbers.
    if (refused instanceof Error && group.length === 1 && group[0]?.send.numbered !== undefined)
      refused = await this.store(state, group, false).catch(onlyTooLarge);
    if (refused === undefined) return this.waitForLayout(state);
    if (refused === 'outdated') return clearOutdatedSequences(this.topic.records, this.topic.keys);
    if (refused instanceof Error) {
      if (group.length > 1) return this.writeGroup(state, group.slice(0, group.length >> 1));
      return this.waiting.shift()?.reject(refused);
    }
    for (const send of this.waiting.splice(0, group.length)) {
      if (refused.has(send)) send.reject(refused.get(send));
      else send.resolve();
    }
  }

  /**
   * Stores nothing and returns undefined unless all segments of the sends take entries. Stores nothing and returns `outdated` if
   * the sequence numbers of a deleted topic must be cleared first.
   */
  private store(
    { generation, layout }: TopicState,
    group: readonly Encoded[],
    savesFingerprints: boolean,
  ): Promise<Map<Pending, Error> | 'outdated' | undefined> {
    const { keys, records } = this.topic;
    const segmentIds = new Set(group.flatMap(({ entries }) => entries.map(({ segmentId }) => segmentId)));
    const locked: string[] = Array.from(segmentIds, (segmentId) => keys.segment(segmentId));
    const sequences = group.flatMap(({ send }) => send.numbered?.sequence ?? []);
    const isNumbered = sequences.length > 0;
    // Sends without messages have no segment that shows whether the topic still exists.
    const needsTopic = isNumbered && segmentIds.size === 0;
    if (isNumbered) locked.push(...this.sequences.keys, ...fingerprintKeys(keys, this.name, sequences));
    if (needsTopic) locked.push(keys.topic);
    const work = (transaction: Transaction) => {
      const isOpen = (segmentId: number) => {
        const segment = transaction.get(keys.segment(segmentId));
        if (segment?.generation !== generation || segment.sealed) return false;
        return segment.createdAtMs === undefined || segment.createdAtMs === layout.segments.get(segmentId)?.createdAtMs;
      };
      if (![...segmentIds].every(isOpen)) return undefined;
      if (needsTopic && transaction.get(keys.topic)?.generation !== generation) return undefined;
      if (isNumbered && hasOutdatedSequences(transaction, keys, generation)) return 'outdated';
      const fingerprints = new Fingerprints(transaction, keys, this.name, generation);
      const refused = this.append(transaction, generation, group, fingerprints);
      if (savesFingerprints) fingerprints.save();
      return refused;
    };
    // The caller can safely retry a numbered send, so only the others need a receipt.
    const [unnumbered] = group.flatMap(({ send, entries }) => (send.numbered === undefined ? entries : []));
    if (unnumbered === undefined) return records.update(locked, work);
    return updateWithReceipt(records, keys.segment(unnumbered.segmentId), locked, work);
  }

  /** Encodes as many waiting sends as one transaction takes. An invalid send is rejected, and leaves the queue. */
  private encodeGroup(state: TopicState): Encoded[] {
    const { maxEntries, maxBytes } = this.topic.records.limits.write;
    const group: Encoded[] = [];
    let [count, size] = [0, 0];
    for (let send = this.waiting[0]; send && count < maxEntries && size < maxBytes; send = this.waiting[group.length]) {
      try {
        const entries = this.encode(state, send.messages);
        count += Math.max(1, entries.length);
        for (const { bytes } of entries) size += bytes.length;
        group.push({ send, entries });
      } catch (error) {
        this.waiting.splice(group.length, 1);
        send.reject(error);
      }
    }
    return group;
  }

  /** Halves the list of messages until each entry fits the broker, and a consumer can open it. */
  private encode(state: TopicState, messages: readonly MessageFields[]): Encoded['entries'] {
    const { layout, generation } = state;
    const { clock } = this.topic.records;
    const { maxEntryBytes, segmentHash } = this.topic.settings;
    const { compression = 'none' } = this.options;
    // A switch takes a message that is older than its segment for one of an earlier topic.
    const createdAtMs = layout.active.reduce((ms, segment) => Math.max(ms, segment.createdAtMs), generation);
    const publishTimeMs = Math.max(createdAtMs, timeOfDay(clock));
    const options = { producerName: this.name, publishTimeMs, compression, codecs: this.codecs, segmentHash };
    const halves = () => {
      const half = messages.length >> 1;
      return [...this.encode(state, messages.slice(0, half)), ...this.encode(state, messages.slice(half))];
    };
    if (messages.length > DEFAULT_MAX_MESSAGES) return halves();
    const entries = writeEntries(layout, messages, options).map(({ segmentId, buffers }) => {
      return { segmentId, bytes: joinBuffers(buffers) };
    });
    const [excess] = entries.flatMap(
      ({ bytes }) => excessOf(bytes.length, openedSize(bytes, compression), maxEntryBytes) ?? [],
    );
    if (excess === undefined) return entries;
    if (messages.length > 1) return halves();
    throw new IsthmusError('tooLarge', `a message needs ${excess}`);
  }

  /** Appends the sends that are new. Returns the errors of those that leave out a sequence number, or reuse one. */
  private append(
    transaction: Transaction,
    generation: number,
    group: readonly Encoded[],
    fingerprints: Fingerprints,
  ): Map<Pending, Error> {
    const { topic, name } = this;
    const refused = new Map<Pending, Error>();
    const bySegment = new Map<number, Uint8Array[]>();
    let last: number | undefined;
    for (const { send, entries } of group) {
      if (send.numbered !== undefined) {
        const { sequence, fingerprint } = send.numbered;
        const expected = (last ?? this.sequences.last(transaction, generation)) + 1;
        if (sequence > expected) {
          const rule = `the next one of producer ${show(name)} is ${expected}`;
          refused.set(send, new IsthmusError('invalidArgument', `sequence is ${sequence}: ${rule}`));
        } else if (sequence < expected) {
          const reuse = fingerprints.reuseOf(sequence, fingerprint, expected - 1);
          if (reuse !== undefined) refused.set(send, reuseError(name, sequence, reuse));
        }
        if (sequence !== expected) continue;
        fingerprints.add(sequence, fingerprint);
        last = expected;
      }
      for (const { segmentId, bytes } of entries) bySegment.getOrInsertComputed(segmentId, () => []).push(bytes);
    }
    if (last !== undefined) this.sequences.put(transaction, generation, last);
    for (const [segmentId, entries] of bySegment) {
      topic.append(transaction, segmentId, topic.segmentIn(transaction, segmentId, generation), entries);
    }
    return refused;
  }

  /** A controller seals a segment before it stores the next layout. If it crashes in between, the next controller does that. */
  private async waitForLayout(state: TopicState): Promise<void> {
    const { topic, layoutTimeoutMs } = this;
    if ((await within(topic.records.clock, layoutTimeoutMs, (signal) => topic.nextState(state, signal))) !== 'late')
      return;
    const what = `has a sealed segment, and no layout has replaced it within ${layoutTimeoutMs} ms`;
    throw topic.error(`${what}: start its layout controller`);
  }
}

const REUSES: Readonly<Record<Reuse, string>> = {
  differs: 'has stored other messages under this number. Retry with the same payloads and keys',
  unverifiable:
    'has reused a number for other messages, and its send under this number is too old to compare. ' +
    'Continue from `lastSequence() + 1`',
};

function reuseError(name: string, sequence: number, reuse: Reuse): Error {
  const rule = `${REUSES[reuse]}, and give each running instance its own producer name`;
  return new IsthmusError('invalidState', `sequence is ${sequence}: producer ${show(name)} ${rule}`);
}

/** Faster than `detached`, and also right for a message whose fields are getters of a class. */
function copyOf(message: MessageFields): MessageFields {
  const { payload, properties, partitionKey, partitionKeyB64, orderingKey, eventTimeMs } = message;
  const { sequenceId, nullValue, compactedOut, nullPartitionKey } = message;
  const copy: { readonly [Name in keyof Required<MessageFields>]: MessageFields[Name] } = {
    payload,
    properties: properties?.map(([name, value]) => [name, value]),
    partitionKey,
    partitionKeyB64,
    orderingKey,
    eventTimeMs,
    sequenceId,
    nullValue,
    compactedOut,
    nullPartitionKey,
  };
  return copy as MessageFields;
}

function openedSize(entry: Uint8Array, compression: CompressionType): number {
  return compression === 'none' ? entry.length : (parseEntry(entry).metadata.uncompressedSize ?? 0);
}

/** Describes the limit that an entry exceeds, given its size as stored and without compression; undefined if there is none. */
function excessOf(stored: number, opened: number, maxEntryBytes: number): string | undefined {
  const limit = maxEntryBytes - STAMP_BYTES;
  if (stored > limit)
    return `${stored} bytes; the limit is ${limit}: raise \`maxEntryBytes\` of openBroker on all clusters`;
  if (opened <= DEFAULT_MAX_UNCOMPRESSED_BYTES) return undefined;
  return `${opened} bytes without compression; consumers read at most ${DEFAULT_MAX_UNCOMPRESSED_BYTES}`;
}
