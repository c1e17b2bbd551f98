/** Numbers the messages of `testBroker`, and checks what each consumer gets. It knows only the hash of a key, and no planner. */
import { isRecord, messageOf, show } from '../../modules/errors.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import { CLUSTERS, type ClusterName, forEachCluster } from './history.js';
import type { BrokerMessage, ConsumedBatch } from './setup.js';

/** A cluster has two producers, which are named after their calls. */
export type Producer = 'produce' | 'secondProduce';

/** A topic beside the first one, and how often its name has been deleted. */
export interface Place {
  readonly topic: string;
  readonly generation: number;
}

export interface Written extends BrokerMessage {
  /** Undefined in the first topic. */
  readonly place: Place | undefined;
  readonly number: number;
  readonly origin: ClusterName;
  readonly producer: Producer;
  /** For each cluster, its contacts with the origin before the message was written. */
  readonly contacts: Readonly<Record<ClusterName, number>>;
  /**
   * A message is `due` on all clusters once its producer has a confirmation, or any consumer has got it. It is `undone` if its
   * origin has gone back to an earlier backup, or is lost with the only copy. The other clusters may then have it or not, at any place in the order.
   */
  state: 'unconfirmed' | 'due' | 'undone';
  /** Once `expire` may have `deleted` it on its origin, and the origin has then `reported` a loss, the others may lack it. */
  retention: 'kept' | 'deleted' | 'reported';
  /** True once its origin has been lost. `sendCopiesOf` then takes it from one survivor to the other. */
  isOrphan: boolean;
}

interface Consumer {
  readonly received: Set<Written>;
  /** For each topic, origin, producer and key. Only these messages have an order. */
  readonly lastOfStream: Map<string, Written>;
}

/** The codes with which `replicateTopic` reports that a store has lost what it had confirmed. */
const RESTORE_CODES: readonly unknown[] = ['restored', 'trimmed', 'sourceRestored', 'reusedPositions'];

export class BrokerJudge {
  /** Rises whenever a consumer gets a message. */
  deliveries = 0;
  hasRestored = false;
  /** True once a cluster has been told to prune or to expire. */
  mayHaveDeleted = false;
  private hasLostCluster = false;
  /** The clusters that may have deleted a batch before its copy. */
  private readonly deletingEarly = new Set<ClusterName>();
  /** For each further topic, the lowest generation that no cluster has deleted. */
  private readonly generations = new Map<string, number>();
  private falseReport: string | undefined;
  private readonly written = new Map<string, Written>();
  private readonly consumers = forEachCluster(newConsumer);

  /** `contactsOf` counts the requests and responses that have arrived between two clusters. */
  constructor(
    private readonly hashKey: (key: string) => number,
    private readonly contactsOf: (one: ClusterName, other: ClusterName) => number,
  ) {}

  newMessage(origin: ClusterName, producer: Producer, key: string, padding: string, place?: Place): BrokerMessage {
    const number = this.written.size + 1;
    // A wrong character set, or a length in characters, damages the last letters.
    const value = `message ${number} é€${padding}`;
    const contacts = forEachCluster((cluster) => this.contactsOf(origin, cluster));
    this.written.set(value, {
      key,
      value,
      number,
      origin,
      producer,
      contacts,
      place,
      state: 'unconfirmed',
      retention: 'kept',
      isOrphan: false,
    });
    return { key, value };
  }

  confirmed(messages: readonly BrokerMessage[]): void {
    for (const { value } of messages) makeDue(this.written.get(value));
  }

  consumed(cluster: ClusterName, batch: ConsumedBatch, place: Place | undefined): void {
    const messages = batch.messages.map((message) => this.identify(cluster, message));
    for (const message of messages) checkTopic(cluster, message, place);
    for (const message of messages) this.receive(cluster, message);
    this.checkPlace(cluster, batch.segment, messages);
  }

  /** From now on, no cluster needs to get the messages of this generation. */
  deleting({ topic, generation }: Place): void {
    this.generations.set(topic, generation + 1);
  }

  /** From now on, a report `trimmed` of this cluster can be true. Even a deleted copy draws one, if the loop has not read it yet. */
  allowLossReports(cluster: ClusterName): void {
    this.deletingEarly.add(cluster);
  }

  /** The cluster is about to delete what its consumer has got. */
  expiring(cluster: ClusterName): void {
    for (const message of this.consumers[cluster].received) {
      if (message.origin === cluster && message.retention === 'kept') message.retention = 'deleted';
    }
  }

  /** The loop heals a write that a store has confirmed and then lost, so only its report shows that bug. */
  reported(cluster: ClusterName, error: unknown): void {
    if (!isRecord(error) || !RESTORE_CODES.includes(error.code)) return;
    if (error.code === 'trimmed' && this.deletingEarly.has(cluster)) {
      for (const message of this.written.values()) {
        if (message.origin === cluster && message.retention === 'deleted') message.retention = 'reported';
      }
      return;
    }
    if (this.hasRestored || this.hasLostCluster) return;
    const cause = 'so a store has lost a write, or has returned a wrong window, progress or `deletedUpTo`';
    this.falseReport ??= `reports: ${cluster} reports \`${error.code}\` without a restore, ${cause}: ${messageOf(error)}`;
  }

  checkReports(): void {
    if (this.falseReport !== undefined) throw new BrokenInvariant(this.falseReport);
  }

  /** The messages that each consumer must get. */
  dueMessages(): Written[] {
    return [...this.written.values()].filter(
      (message) => message.state === 'due' && message.retention !== 'reported' && !this.isTopicDeleted(message),
    );
  }

  messagesFrom(origin: string): Written[] {
    return [...this.written.values()].filter((message) => message.origin === origin);
  }

  segmentHashOf({ key }: Written): number {
    return this.hashKey(key) >>> 16;
  }

  /** Call it when the consumers of the survivors have read all. The consumer of the lost cluster begins again. */
  lose(cluster: ClusterName): void {
    this.hasLostCluster = true;
    this.consumers[cluster] = newConsumer();
    for (const message of this.messagesFrom(cluster)) {
      message.isOrphan = true;
      if (!CLUSTERS.some((one) => this.consumers[one].received.has(message))) message.state = 'undone';
    }
  }

  /** `sendCopiesOf(origin)` has said that the cluster is complete, and its consumer has read all. */
  checkCompleted(cluster: ClusterName, origin: ClusterName): void {
    const { received } = this.consumers[cluster];
    const missing = this.dueMessages().find((message) => message.origin === origin && !received.has(message));
    if (missing === undefined) return;
    const found = `${cluster} lacks ${nameOf(missing)}, which a survivor has`;
    throw new BrokenInvariant(`survivors: ${found}, although \`sendCopiesOf("${origin}")\` is complete`);
  }

  /** Describes the first message that a consumer still lacks. */
  missing(): string | undefined {
    for (const message of this.dueMessages()) {
      const cluster = CLUSTERS.find((one) => !this.consumers[one].received.has(message));
      if (cluster === undefined) continue;
      const loss = `loss: the consumer on ${cluster} never gets ${nameOf(message)}`;
      if (message.retention === 'kept') return loss;
      return `${loss}, which \`expire\` has deleted, and ${message.origin} does not report \`trimmed\``;
    }
    return undefined;
  }

  /** Call the result just before the cluster goes back to this moment. */
  backUp(cluster: ClusterName): () => void {
    const { received, lastOfStream } = this.consumers[cluster];
    const consumer = { received: new Set(received), lastOfStream: new Map(lastOfStream) };
    const count = this.written.size;
    return () => {
      this.hasRestored = true;
      this.consumers[cluster] = consumer;
      for (const message of this.written.values()) {
        if (message.origin === cluster && message.number > count) message.state = 'undone';
      }
    };
  }

  private isTopicDeleted({ place }: Written): boolean {
    return place !== undefined && place.generation < (this.generations.get(place.topic) ?? 0);
  }

  identify(cluster: ClusterName, { key, value }: BrokerMessage): Written {
    const message = this.written.get(value);
    if (message !== undefined && message.key === key) return message;
    throw new BrokenInvariant(
      `unknown: the consumer on ${cluster} gets ${show({ key, value })}, which nobody has produced`,
    );
  }

  private receive(cluster: ClusterName, message: Written): void {
    const { received, lastOfStream } = this.consumers[cluster];
    const { origin, producer, key } = message;
    const gets = `the consumer on ${cluster} gets ${nameOf(message)}`;
    if (cluster === origin && (received.has(message) || message.state === 'undone')) {
      throw new BrokenInvariant(`loops: ${gets} again, so a copy has returned to its origin`);
    }
    if (cluster !== origin && !message.isOrphan && this.contactsOf(origin, cluster) === message.contacts[cluster]) {
      throw new BrokenInvariant(`loops: ${gets} without a request between the two, so a copy has travelled on`);
    }
    if (received.has(message)) throw new BrokenInvariant(`duplicates: ${gets} twice`);
    received.add(message);
    this.deliveries++;
    makeDue(message);
    if (message.state === 'undone') return;
    const stream = `${message.place?.topic} ${origin} ${producer} ${key}`;
    const last = lastOfStream.get(stream);
    if (last !== undefined && last.state !== 'undone' && last.number > message.number) {
      throw new BrokenInvariant(`order: ${gets} after message ${last.number}`);
    }
    lastOfStream.set(stream, message);
  }

  private checkPlace(cluster: ClusterName, segment: ConsumedBatch['segment'], messages: readonly Written[]): void {
    const { range, entryBucketSplits } = segment;
    const place = `the segment of ${cluster} for the hashes ${range.start} to ${range.end}`;
    const bucketOf = ({ key }: Written) =>
      entryBucketSplits.filter((split) => split <= (this.hashKey(key) & 0xffff)).length;
    for (const message of messages) {
      const hash = this.segmentHashOf(message);
      if (hash < range.start || hash > range.end) {
        throw new BrokenInvariant(`placement: ${place} has ${nameOf(message)}, whose hash is ${hash}`);
      }
      const [first = message] = messages;
      if (bucketOf(first) !== bucketOf(message)) {
        const both = `${nameOf(first)} and ${nameOf(message)}`;
        throw new BrokenInvariant(`placement: one batch in ${place} has ${both}, which belong to different buckets`);
      }
    }
  }
}

function newConsumer(): Consumer {
  return { received: new Set(), lastOfStream: new Map() };
}

function checkTopic(cluster: ClusterName, message: Written, place: Place | undefined): void {
  const gets = () => `the consumer of ${nameOfTopic(place)} on ${cluster} gets ${nameOf(message)}`;
  if (message.place?.topic !== place?.topic) {
    throw new BrokenInvariant(`topics: ${gets()}, which belongs in ${nameOfTopic(message.place)}`);
  }
  if (message.place === undefined || place === undefined || message.place.generation === place.generation) return;
  const when = message.place.generation < place.generation ? 'before' : 'after';
  const deletion = when === 'before' ? `${cluster} has made` : `${cluster} has not made yet`;
  throw new BrokenInvariant(`deletions: ${gets()}, which belongs to the topic ${when} a deletion that ${deletion}`);
}

function nameOfTopic(place: Place | undefined): string {
  return place === undefined ? 'the first topic' : `the topic ${place.topic}`;
}

function makeDue(message: Written | undefined): void {
  if (message?.state === 'unconfirmed') message.state = 'due';
}

export function nameOf({ number, key, origin, place }: Written): string {
  return `message ${number} (${place === undefined ? '' : `topic ${place.topic}, `}key ${key}, from ${origin})`;
}
