/** The producers of a loaded topic: their names, exclusive access, writes in flight, and deduplication. */
import type { Policies } from './disk.js';
import type { Content } from './entries.js';
import type { Position } from './position.js';
import { CODE, NotModelled, Refusal } from './refusal.js';
import { isReplicator, replicatorName } from './replicator.js';
import type { Topic } from './topic.js';

export const ACCESS = { shared: 0, exclusive: 1, waitForExclusive: 2, exclusiveWithFencing: 3 } as const;

export interface Producer {
  readonly name: string;
  readonly clientVersion?: string;
  readonly access: number;
  /** The epoch that a returning holder of exclusive access had. */
  readonly epoch: number | undefined;
  /** Called when the producer may send. A topic has an epoch once a producer has had exclusive access. */
  onReady(epoch: number | undefined): void;
  onWaiting(): void;
  /** The position is undefined for a duplicate. */
  onReceipt(sequenceId: bigint, position: Position | undefined): void;
  onSendError(sequenceId: bigint, refusal: Refusal): void;
  onClosed(): void;
  /** A fence has removed it from the queue for exclusive access. */
  onFencedOut?(refusal: Refusal): void;
}

interface Write {
  readonly producer: Producer;
  readonly sequenceId: bigint;
  readonly content: Content;
  /** True if it has come during a seal. It is refused, after the receipts of the writes before it. */
  readonly isLate: boolean;
}

const TERMINATED = new Refusal(CODE.topicTerminated, 'Managed ledger was already terminated');
const CLOSED = new Refusal(CODE.persistence, 'Producer is closed');

/** The policies that refuse single entries. */
function whyRefused(policies: Policies, content: Content, isChunk: boolean): Refusal | undefined {
  const { encryptionRequired, maxMessageSize = 0, delayedDelivery } = policies;
  const { bytes, publishedAtMs, deliverAtMs = 0, isEncrypted } = content;
  if (encryptionRequired && !isEncrypted) return new Refusal(CODE.metadata, 'Messages must be encrypted');
  if (maxMessageSize > 0 && bytes.length > maxMessageSize && !isChunk)
    return new Refusal(CODE.notAllowed, 'Exceed maximum message size');
  const limitMs = delayedDelivery?.maxDeliveryDelayInMillis ?? 0;
  if (limitMs > 0 && deliverAtMs - publishedAtMs > limitMs)
    return new Refusal(CODE.notAllowed, `Exceeds max allowed delivery delay of ${limitMs} milliseconds`);
  return undefined;
}

export class Producers {
  private readonly connected = new Map<string, Producer>();
  private waiting: Producer[] = [];
  /** The mark that keeps other producers out. The removal of any producer clears it. */
  private hasExclusive = false;
  /** Fenced producers that stay until their writes have ended. */
  private readonly leaving = new Set<Producer>();
  private readonly writes: Write[] = [];
  /** The highest sequence id of each name. A load takes that in the metadata of the name's last entry, even a lower one. */
  private readonly sequenceIds = new Map<string, bigint>();

  constructor(private readonly topic: Topic) {
    if (!topic.policies.deduplication) return;
    for (const { producerName, sequenceId, origin = '', sourcePosition, isMarker } of topic.ledgers.entries) {
      if (sourcePosition === undefined) this.sequenceIds.set(producerName, BigInt(sequenceId));
      else if (!isMarker) this.note(replicatorName(origin, topic.broker.name), BigInt(sourcePosition));
    }
  }

  get size(): number {
    return this.connected.size;
  }

  get all(): readonly Producer[] {
    return [...this.connected.values()];
  }

  get isLocked(): boolean {
    return this.hasExclusive || this.waiting.length > 0;
  }

  lastSequenceId(name: string): bigint {
    return this.topic.policies.deduplication ? (this.sequenceIds.get(name) ?? -1n) : -1n;
  }

  add(producer: Producer): Refusal | undefined {
    const { name, access, epoch } = producer;
    const { stored, isTerminated } = this.topic;
    const { maxProducersPerTopic: limit = 0 } = this.topic.policies;
    if (limit > 0 && !isReplicator(name) && this.all.filter((one) => !isReplicator(one.name)).length >= limit)
      return new Refusal(CODE.producerBusy, 'Topic reached max producers limit');
    if (isTerminated && !(access === ACCESS.shared && this.isLocked)) {
      // The mark is set before the refusal, and no removal follows.
      this.hasExclusive ||= access !== ACCESS.shared;
      return new Refusal(CODE.topicTerminated, 'Topic was already terminated');
    }
    const quota = this.topic.quotas.blocking;
    if (quota !== undefined) {
      this.topic.broker.observer.onNote?.('quotaRefusal');
      const holds = quota.policy === 'producer_request_hold';
      return new Refusal(
        holds ? CODE.quotaHold : CODE.quotaException,
        'Cannot create producer on topic with backlog quota exceeded',
      );
    }
    const isFence = access === ACCESS.exclusiveWithFencing;
    if (isFence) this.fenceAll();
    if (access === ACCESS.waitForExclusive && this.size > 0) {
      this.waiting.push(producer);
      producer.onWaiting();
      return undefined;
    }
    if (access === ACCESS.shared ? this.isLocked : this.size > 0 && !isFence) {
      const code = access === ACCESS.shared ? CODE.producerBusy : CODE.producerFenced;
      return new Refusal(code, 'Topic has an existing exclusive producer');
    }
    if (epoch !== undefined && epoch < (stored.epoch ?? -1)) {
      return new Refusal(CODE.producerFenced, 'Topic epoch has already moved');
    }
    if (this.connected.has(name)) {
      return new Refusal(CODE.producerBusy, `Producer with name '${name}' is already connected to topic`);
    }
    this.admit(producer);
    return undefined;
  }

  /** The name is free only when the writes of the producer have ended. */
  remove(producer: Producer): void {
    this.waiting = this.waiting.filter((one) => one !== producer);
    if (this.connected.get(producer.name) !== producer) return;
    this.leaving.delete(producer);
    this.store(this.writes.findLastIndex((write) => write.producer === producer) + 1);
    this.connected.delete(producer.name);
    const next = this.hasExclusive || this.size === 0 ? this.waiting.shift() : undefined;
    this.hasExclusive = false;
    if (next !== undefined) this.admit(next);
  }

  /** `isChunk` is the flag of the send. */
  send(producer: Producer, sequenceId: bigint, content: Content, isChunk = content.chunk !== undefined): void {
    if (this.connected.get(producer.name) !== producer) throw new NotModelled('sends of a fenced producer');
    const { topic, writes } = this;
    if (topic.isTerminated && writes.length === 0) return producer.onSendError(sequenceId, TERMINATED);
    const refusal = this.leaving.has(producer) ? CLOSED : whyRefused(topic.policies, content, isChunk);
    if (refusal !== undefined) return producer.onSendError(sequenceId, refusal);
    const write = { producer, sequenceId, content, isLate: topic.isTerminated };
    writes.push(write);
    // If a seal begins meanwhile, the write ends with the close of the ledger.
    topic.broker.soon(() => topic.isTerminated || this.store(writes.indexOf(write) + 1));
  }

  /** Ends all producers. Of the writes in flight, `fate` says whether all are stored with receipts, or only the first ones without. */
  closeAll(fate: 'stored' | 'uncertain'): void {
    if (fate === 'stored') this.store(this.writes.length);
    const unanswered = this.writes.splice(0);
    const storedCount = this.topic.broker.dice.int(0, unanswered.length);
    for (const [i, { producer, sequenceId, content, isLate }] of unanswered.entries()) {
      if (i < storedCount && !isLate) this.topic.append(content);
      producer.onSendError(sequenceId, new Refusal(CODE.persistence, 'Attempted to use a fenced managed ledger'));
    }
    // A terminated topic sets the mark for the first waiting producer, and then refuses it.
    this.hasExclusive = this.topic.isTerminated && this.waiting.length > 0;
    const all = [...this.connected.values(), ...this.waiting.splice(0)];
    this.connected.clear();
    this.leaving.clear();
    for (const producer of all) producer.onClosed();
  }

  private admit(producer: Producer): void {
    const { stored } = this.topic;
    this.connected.set(producer.name, producer);
    if (producer.access !== ACCESS.shared) {
      stored.epoch = producer.epoch ?? (stored.epoch ?? -1) + 1;
      this.hasExclusive = true;
    }
    producer.onReady(stored.epoch);
  }

  /** The connected producers get no notification. */
  private fenceAll(): void {
    for (const one of this.waiting.splice(0)) one.onFencedOut?.(new Refusal(CODE.producerFenced, 'Fenced out'));
    for (const one of this.all) {
      if (this.writes.some(({ producer }) => producer === one)) this.leaving.add(one);
      else this.remove(one);
    }
  }

  private store(count: number): void {
    for (const { producer, sequenceId, content, isLate } of this.writes.splice(0, count)) {
      if (isLate) {
        producer.onSendError(sequenceId, TERMINATED);
        continue;
      }
      const isDuplicate = !content.isMarker && sequenceId <= this.lastSequenceId(producer.name);
      if (!content.isMarker) this.note(producer.name, sequenceId);
      producer.onReceipt(sequenceId, isDuplicate ? undefined : this.topic.append(content).position);
    }
    for (const one of this.leaving) if (!this.writes.some(({ producer }) => producer === one)) this.remove(one);
  }

  private note(name: string, sequenceId: bigint): void {
    if (sequenceId > (this.sequenceIds.get(name) ?? -1n)) this.sequenceIds.set(name, sequenceId);
  }
}
