/** The commands of the consumers and readers on one connection. */
import { type Body, type Connection, NO_REQUEST } from './connection.js';
import { fromMessageId, showPosition, toMessageId } from './position.js';
import { CODE, Refusal } from './refusal.js';
import { isReplicator } from './replicator.js';
import type { Consumer, Subscription } from './subscription.js';
import type { Topic } from './topic.js';

const NONE = { ledgerId: -1n, entryId: -1n };
const TYPES = ['Exclusive', 'Shared', 'Failover', 'Key_Shared'] as const;
const CUMULATIVE = 1;

interface Open {
  readonly topic: Topic;
  readonly subscription: Subscription;
  readonly consumer: Consumer;
}

export class ConsumerCommands {
  private readonly consumers = new Map<bigint, Open>();

  constructor(private readonly connection: Connection) {}

  open(command: Body<'subscribe'>): void {
    const { connection } = this;
    const { broker } = connection;
    const { consumerId, requestId } = command;
    const refuse = (code: number, message: string) => connection.refuse(requestId, new Refusal(code, message));
    connection.trace(() => `subscribes ${command.subscription} on ${command.topic}`);
    connection.step('subscribe', command.topic, command.durable ?? true);
    const refusal = connection.whyRefused(command.topic, 'consume');
    if (refusal !== undefined) return connection.refuse(requestId, refusal);
    const topic = broker.topic(command.topic);
    if (topic === undefined) return refuse(CODE.topicNotFound, `Topic ${command.topic} does not exist`);
    if (isReplicator(command.subscription))
      return refuse(CODE.producerBusy, 'Subscription with reserved name attempted');
    const subscription = subscriptionOf(topic, command);
    if (subscription === 'blocked') return;
    if (subscription === 'failed') return refuse(CODE.unknown, 'java.util.NoSuchElementException');
    const type = TYPES[command.subType] ?? 'Exclusive';
    if (subscription.consumers.size > 0 && (type === 'Exclusive' || subscription.type !== type)) {
      return refuse(CODE.consumerBusy, 'Exclusive consumer is already connected');
    }
    let isAnswered = false;
    const consumer: Consumer = {
      clientVersion: connection.clientVersion,
      address: `${connection.process.name} ${broker.loop.nowMs}`,
      permits: 0,
      onEntry: ({ position, bytes }, open) => {
        const ackSet = open === undefined ? undefined : [BigInt.asIntN(64, open)];
        connection.write({ message: { consumerId, messageId: toMessageId(position), ackSet } }, bytes);
      },
      onEndOfTopic: () => connection.write({ reachedEndOfTopic: { consumerId } }),
      onClosed: () => {
        if (!isAnswered) broker.note('closeOvertakes', () => `closes ${subscription.name} before its answer`);
        this.consumers.delete(consumerId);
        connection.write({ closeConsumer: { consumerId, requestId: NO_REQUEST } });
      },
    };
    subscription.add(consumer, type);
    topic.stored.sought?.delete(subscription.name);
    this.consumers.set(consumerId, { topic, subscription, consumer });
    // The answer follows in a later task, so a close can overtake it.
    const answer = () => {
      isAnswered = true;
      connection.write({ success: { requestId } });
    };
    const { slowReaderShare } = broker;
    const isSlow = slowReaderShare !== undefined && !subscription.isDurable && broker.dice.chance(slowReaderShare);
    if (isSlow) broker.later(broker.dice.span(2_000, 6_000), answer);
    else broker.soon(answer);
  }

  flow({ consumerId, messagePermits }: Body<'flow'>): void {
    const open = this.consumers.get(consumerId);
    if (open === undefined) return;
    open.consumer.permits += messagePermits;
    open.subscription.flowAtMs = this.connection.broker.loop.nowMs;
    open.subscription.deliverSoon();
  }

  /** An acknowledgement of a consumer that the broker has closed gets no answer. */
  acknowledge({ consumerId, ackType, messageId = [], requestId }: Body<'ack'>): void {
    const { connection } = this;
    const open = this.consumers.get(consumerId);
    if (open === undefined) return;
    const { topic, subscription, consumer } = open;
    connection.step('ack', topic.name);
    let message: string | undefined;
    for (const id of messageId) {
      const position = fromMessageId(id);
      if (subscription.isDurable) {
        connection.trace(() => `acknowledges ${showPosition(position)} for ${subscription.name} of ${topic.name}`);
      }
      if (ackType === CUMULATIVE) message = subscription.acknowledgeUpTo(position, consumer);
      else subscription.acknowledge(position, consumer, id.ackSet?.[0]);
    }
    if (requestId === undefined) return;
    const error = message === undefined ? undefined : CODE.unknown;
    connection.write({ ackResponse: { consumerId, requestId, error, message } });
  }

  /** The consumer is closed before the answer. */
  seek({ consumerId, requestId, messageId }: Body<'seek'>): void {
    const { connection } = this;
    const open = this.consumers.get(consumerId);
    if (open === undefined) return connection.refuse(requestId, new Refusal(CODE.metadata, 'Consumer not found'));
    const { topic, subscription } = open;
    const position = fromMessageId(messageId);
    connection.trace(() => `seeks to ${showPosition(position)} for ${subscription.name} of ${topic.name}`);
    subscription.seek(position);
    topic.stored.sought = new Set(topic.stored.sought).add(subscription.name);
    connection.write({ success: { requestId } });
  }

  tellLast({ consumerId, requestId }: Body<'getLastMessageId'>): void {
    const { connection } = this;
    const open = this.consumers.get(consumerId);
    if (open === undefined) return connection.refuse(requestId, new Refusal(CODE.metadata, 'Consumer not found'));
    const { topic, subscription } = open;
    connection.step('getLastMessageId', topic.name);
    const { ledgers } = topic;
    const { horizon = 0, entries = [] } = (subscription.readsCompacted && topic.stored.compacted) || {};
    const inLog = ledgers.has(ledgers.last) ? ledgers.entries.findLast(({ isMarker }) => !isMarker) : undefined;
    const last = inLog !== undefined && inLog.position > horizon ? inLog : entries.at(-1);
    const lastMessageId = last === undefined ? NONE : toMessageId(last.position);
    const consumerMarkDeletePosition = toMessageId(subscription.cursor.markDelete);
    connection.write({ lastMessageId: { requestId, lastMessageId, consumerMarkDeletePosition } });
  }

  close({ consumerId, requestId }: Body<'closeConsumer'>): void {
    this.remove(consumerId);
    this.connection.write({ success: { requestId } });
  }

  closeForbidden(): void {
    for (const [consumerId, { topic, consumer }] of [...this.consumers]) {
      if (this.connection.may(topic.name, 'consume')) continue;
      this.remove(consumerId);
      consumer.onClosed();
    }
  }

  closeAll(): void {
    for (const consumerId of [...this.consumers.keys()]) this.remove(consumerId);
  }

  private remove(consumerId: bigint): void {
    const open = this.consumers.get(consumerId);
    this.consumers.delete(consumerId);
    open?.subscription.remove(open.consumer);
  }
}

function subscriptionOf(topic: Topic, command: Body<'subscribe'>): ReturnType<Topic['subscribe']> {
  const { subscription: name, durable = true, initialPosition, startMessageId = NONE, readCompacted = false } = command;
  if (durable) return topic.subscribe(name, initialPosition === 1 ? 'earliest' : 'latest');
  return topic.subscriptions.get(name) ?? topic.addReader(name, fromMessageId(startMessageId), readCompacted);
}
