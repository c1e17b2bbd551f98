/** Pulsar's own replicator of one loaded topic to one cluster: a cursor here, and a producer there. */
import { Pipe, type Route } from '../machine/network.js';
import type { Broker } from './broker.js';
import { type Entry, partsOf } from './disk.js';
import { copyOf } from './entries.js';
import type { Position } from './position.js';
import { ACCESS, type Producer } from './producers.js';
import { registerSchema, schemaOf } from './schemas.js';
import { BY_EXPIRY, type Subscription } from './subscription.js';
import type { Topic } from './topic.js';

const PREFIX = 'pulsar.repl.';
export const BY_REPLICATOR = 'replicator';
const LAST_MARKER_TYPE = 23;
const RETRY_MS = { first: 100, last: 10_000 };

export const cursorName = (remote: string): string => PREFIX + remote;
export const remoteOf = (cursor: string): string => cursor.slice(PREFIX.length);
export const replicatorName = (from: string, to: string): string => `${PREFIX}${from}-->${to}`;
/** For the names of cursors and producers. */
export const isReplicator = (name: string): boolean => name.startsWith(PREFIX);

/** One attempt to connect. `there` is the topic of the other cluster, while it has the producer. */
interface Link {
  readonly out: Pipe;
  readonly producer: Producer;
  readonly cut: () => void;
  there?: Topic | undefined;
  isReady?: boolean;
}

export class Replicator {
  /** The positions that it has sent, in their order and with each retry. */
  readonly sent: Position[] = [];
  readonly startedAtMs: number;
  private link: Link | undefined;
  /** The last entry that was read. A new connection begins at the cursor, so all copies without a receipt are sent again. */
  private read: Position = 0;
  private retryMs = RETRY_MS.first;
  /** When each copy without a receipt was sent. */
  private readonly unanswered = new Map<Position, number>();
  private willSend = false;
  private isClosed = false;

  constructor(
    private readonly topic: Topic,
    private readonly subscription: Subscription,
    private readonly remote: Broker,
    private readonly route: Route,
  ) {
    this.startedAtMs = topic.broker.loop.nowMs;
    topic.broker.soon(() => this.connect());
  }

  get isConnected(): boolean {
    return this.link?.isReady === true;
  }

  /** The age of the oldest send without a receipt. A cleared backlog does not take a send back. */
  get delaySeconds(): number {
    const { nowMs } = this.topic.broker.loop;
    const [sentAtMs = nowMs] = this.unanswered.values();
    return Math.floor((nowMs - sentAtMs) / 1_000);
  }

  sendSoon(): void {
    if (this.willSend || !this.isConnected) return;
    this.willSend = true;
    this.topic.broker.soon(() => {
      this.willSend = false;
      const { topic, subscription } = this;
      for (let { link } = this; link?.isReady; { link } = this) {
        const entry = topic.ledgers.after(Math.max(this.read, subscription.cursor.markDelete));
        if (entry === undefined) return;
        this.read = entry.position;
        if (subscription.cursor.later.get(entry.position) !== 0n) this.send(link, entry);
      }
    });
  }

  close(): void {
    this.isClosed = true;
    this.disconnect();
  }

  private connect(): void {
    if (this.isClosed) return;
    const { topic, remote, route, subscription } = this;
    const [out, back] = [new Pipe(route, undefined), new Pipe(route, undefined)];
    const answer = (run: () => void) => back.send(() => this.link === link && run());
    const producer: Producer = {
      ...{ name: replicatorName(topic.broker.name, remote.name), access: ACCESS.shared, epoch: undefined },
      onReady: () =>
        answer(() => {
          [link.isReady, this.read, this.retryMs] = [true, 0, RETRY_MS.first];
          this.sendSoon();
        }),
      onWaiting: () => undefined,
      onReceipt: (position) =>
        answer(() => {
          // The other broker stores a marker of an unknown type, but answers with an error.
          if ((topic.ledgers.after(Number(position) - 1)?.markerType ?? 0) > LAST_MARKER_TYPE) return this.disconnect();
          this.unanswered.delete(Number(position));
          subscription.acknowledge(Number(position), BY_REPLICATOR);
        }),
      onSendError: () => answer(() => this.disconnect()),
      onClosed: () => {
        link.there = undefined;
        answer(() => this.disconnect());
      },
    };
    const cut = () => {
      out.clear();
      this.disconnect();
    };
    const link: Link = { out, producer, cut };
    this.link = link;
    route.connections.add(cut);
    out.send(() => {
      const there = this.topicThere();
      if (there !== undefined && there.producers.add(producer) === undefined) link.there = there;
      else producer.onClosed();
    });
  }

  private disconnect(): void {
    const { link, retryMs } = this;
    if (link === undefined) return;
    this.link = undefined;
    this.unanswered.clear();
    this.route.connections.delete(link.cut);
    link.out.send(() => link.there?.producers.remove(link.producer));
    this.retryMs = Math.min(2 * retryMs, RETRY_MS.last);
    this.topic.broker.later(retryMs, () => this.connect());
  }

  /** The replicator creates a missing topic with all its partitions. */
  private topicThere(): Topic | undefined {
    const { remote } = this;
    const { name, broker } = this.topic;
    const { namespace, topic } = partsOf(name);
    if (this.isClosed || !remote.isUp || !remote.disk.namespaces.has(namespace)) return undefined;
    if (!remote.disk.topics.has(name)) remote.createClassic(topic, broker.disk.partitions.get(topic) ?? 0);
    return remote.topic(name);
  }

  /** Brokers with deduplication judge a copy by its source position, which is its sequence id here. */
  private send(link: Link, entry: Entry): void {
    const { topic, remote, subscription } = this;
    const { broker } = topic;
    const { position, origin, replicateTo, schemaVersion } = entry;
    const { messageTTL = 0 } = topic.policies;
    if (origin === remote.name && entry.isMarker) topic.replication.subscriptions.onMarker(entry);
    if (origin !== undefined || replicateTo?.includes(remote.name) === false)
      return subscription.acknowledge(position, BY_REPLICATOR);
    if (messageTTL > 0 && entry.publishedAtMs < broker.loop.nowMs - messageTTL * 1_000)
      return subscription.acknowledge(position, BY_EXPIRY);
    const schema = schemaVersion === undefined ? undefined : schemaOf(broker.disk, topic.name, schemaVersion);
    const stamp = broker.settings.olderVersion === '3.0.7' ? undefined : position;
    this.sent.push(position);
    this.unanswered.set(position, broker.loop.nowMs);
    link.out.send(() => {
      if (link.there === undefined) return;
      const copy = copyOf(entry, broker.name, stamp, schema && registerSchema(remote.disk, topic.name, schema));
      link.there.producers.send(link.producer, BigInt(position), copy);
    });
  }
}
