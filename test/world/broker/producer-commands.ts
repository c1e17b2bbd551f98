/** The commands of the producers on one connection. */
import { type Body, type Connection, NO_REQUEST } from './connection.js';
import { readEntry } from './entries.js';
import { toMessageId } from './position.js';
import { ACCESS, type Producer } from './producers.js';
import { CODE, Refusal } from './refusal.js';
import { schemaOf } from './schemas.js';
import type { Topic } from './topic.js';

const DUPLICATE = { ledgerId: -1n, entryId: -1n };

export class ProducerCommands {
  private readonly producers = new Map<bigint, { readonly topic: Topic; readonly producer: Producer }>();

  constructor(private readonly connection: Connection) {}

  open(command: Body<'producer'>): void {
    const { connection } = this;
    const { broker } = connection;
    const { producerId, requestId, topicEpoch } = command;
    const name = command.producerName ?? `${broker.name}-0-${broker.dice.int(0, 1e9)}`;
    connection.trace(() => `opens the producer ${name} on ${command.topic}`);
    connection.step('producer', command.topic);
    const early = connection.whyRefused(command.topic, 'produce');
    if (early !== undefined) return connection.refuse(requestId, early);
    const topic = broker.topic(command.topic);
    if (topic === undefined) return connection.refuse(requestId, new Refusal(CODE.topicNotFound, 'Topic not found'));
    if (topic.policies.schemaValidationEnforced && command.schema === undefined && schemaOf(broker.disk, topic.name)) {
      return connection.refuse(
        requestId,
        new Refusal(CODE.incompatibleSchema, 'Producers cannot connect without a schema'),
      );
    }
    const succeed = (more: Partial<Body<'producerSuccess'>>) => {
      const lastSequenceId = topic.producers.lastSequenceId(name);
      connection.write({ producerSuccess: { requestId, producerName: name, lastSequenceId, ...more } });
    };
    const producer: Producer = {
      name,
      clientVersion: connection.clientVersion,
      access: command.producerAccessMode ?? ACCESS.shared,
      epoch: topicEpoch === undefined ? undefined : Number(topicEpoch),
      onWaiting: () => succeed({ producerReady: false }),
      // The answer follows in a later task, so a close can overtake it.
      onReady: (epoch) => broker.soon(() => succeed(epoch === undefined ? {} : { topicEpoch: BigInt(epoch) })),
      onReceipt: (sequenceId, position) => {
        const messageId = position === undefined ? DUPLICATE : toMessageId(position);
        connection.write({ sendReceipt: { producerId, sequenceId, messageId } });
      },
      onSendError: (sequenceId, { code, message }) =>
        connection.write({ sendError: { producerId, sequenceId, error: code, message } }),
      onFencedOut: (refusal) => {
        this.producers.delete(producerId);
        connection.refuse(requestId, refusal);
      },
      onClosed: () => {
        this.producers.delete(producerId);
        connection.write({ closeProducer: { producerId, requestId: NO_REQUEST } });
      },
    };
    const refusal = topic.producers.add(producer);
    if (refusal === undefined) this.producers.set(producerId, { topic, producer });
    else connection.refuse(requestId, refusal);
  }

  /** A send of a producer that the broker has closed gets no answer. */
  send({ producerId, sequenceId, isChunk = false }: Body<'send'>, entry: Uint8Array): void {
    const open = this.producers.get(producerId);
    if (open === undefined) return;
    this.connection.step('send', open.topic.name);
    const content = readEntry(Uint8Array.from(entry));
    open.topic.producers.send(open.producer, sequenceId, content, isChunk);
    this.connection.pause(open.topic.throttle(content));
  }

  close({ producerId, requestId }: Body<'closeProducer'>): void {
    this.remove(producerId);
    this.connection.write({ success: { requestId } });
  }

  closeForbidden(): void {
    for (const [producerId, { topic, producer }] of [...this.producers]) {
      if (this.connection.may(topic.name, 'produce')) continue;
      this.remove(producerId);
      producer.onClosed();
    }
  }

  closeAll(): void {
    for (const producerId of [...this.producers.keys()]) this.remove(producerId);
  }

  private remove(producerId: bigint): void {
    const open = this.producers.get(producerId);
    this.producers.delete(producerId);
    open?.topic.producers.remove(open.producer);
  }
}
