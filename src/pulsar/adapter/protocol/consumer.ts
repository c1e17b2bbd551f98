/** A consumer on one connection. The broker stores the position of a durable consumer, but not that of a reader. */
import { checkInteger, IsthmusError } from '../../../modules/errors.js';
import { checkDataTopic, checkPosition } from './checks.js';
import { type BaseCommand, type Command, positionOf, refused, unreachable } from './commands.js';
import type { Connection, MakeRequest, RequestResult } from './connection.js';
import { type EndpointPlace, TopicEndpoint } from './topic-endpoint.js';
import type {
  AckPosition,
  AckType,
  Consumer,
  ConsumerEvents,
  EntryPosition,
  LastMessageIdResult,
  Refusal,
  SubscribeOptions,
  SubscribeResult,
} from './types.js';

const EXCLUSIVE = 0;
const SHARED = 1;
const FAILOVER = 2;
const EARLIEST = 1;
const LATEST = 0;
const ACK_TYPES = { individual: 0, cumulative: 1 } as const;
const MAX_UINT32 = 2 ** 32 - 1;
/** A topic takes the schema of its first consumer only if all other consumers have this one, which accepts every schema. */
const AUTO_CONSUME = { name: 'AutoConsume', schemaData: new Uint8Array(), type: 21 };
const NOT_OPEN = unreachable('the consumer is closed');

export function checkSubscribeOptions(options: SubscribeOptions): void {
  checkDataTopic(options.topic);
  if (options.subscription === '') throw new IsthmusError('invalidArgument', 'subscription is "": a name is not empty');
  if (!options.durable) checkPosition(options.from);
}

/** The events of a consumer that the client itself needs. */
export interface TopicSigns {
  /** The broker has reported the end of the topic. */
  readonly onEnd: () => void;
  /** The topic may have another owner now. */
  readonly onMoved: () => void;
}

export function openConsumer(
  connection: Connection,
  options: SubscribeOptions,
  events: ConsumerEvents,
  signs: TopicSigns,
): Promise<SubscribeResult> {
  // Each reader has a new name, so the failures of all readers of a topic count together.
  const label = options.durable ? `subscription ${options.subscription}` : 'a reader';
  const consumer = new ConnectedConsumer(connection, events, { topic: options.topic, label, ...signs });
  return new Promise((resolve) => {
    const make = (requestId: bigint) => subscribing(options, consumer.id, requestId);
    connection.ask('success', make, (result) => resolve(consumer.answered(result)));
  });
}

function subscribing(options: SubscribeOptions, consumerId: bigint, requestId: bigint): Command {
  const { topic, subscription, durable } = options;
  return {
    subscribe: {
      topic,
      subscription,
      subType: durable && options.isShared === true ? SHARED : durable && options.isFailover ? FAILOVER : EXCLUSIVE,
      consumerId,
      requestId,
      durable,
      // A reader normally starts at `startMessageId`. If that is past the last entry, the broker uses `initialPosition` instead.
      // So readers pass LATEST, because EARLIEST would replay the whole topic.
      initialPosition: durable && options.startsAtEnd !== true ? EARLIEST : LATEST,
      forceTopicCreation: false,
      schema: AUTO_CONSUME,
      ...(durable ? {} : { startMessageId: options.from, readCompacted: options.readCompacted ?? false }),
    },
  };
}

class ConnectedConsumer extends TopicEndpoint<ConsumerEvents> implements Consumer {
  private readonly retained = new WeakSet<ArrayBufferLike>();
  private bytesSinceRetained = 0;

  constructor(
    connection: Connection,
    events: ConsumerEvents,
    private readonly signs: TopicSigns & EndpointPlace,
  ) {
    super(connection, events, signs);
  }

  flow(permits: number): void {
    checkInteger('permits', permits, 1, MAX_UINT32);
    if (this.state === 'open') this.connection.send({ flow: { consumerId: this.id, messagePermits: permits } });
  }

  ack(type: AckType, positions: readonly AckPosition[]): void {
    const ack = this.acknowledging(type, positions);
    if (this.state === 'open') this.connection.send({ ack });
  }

  async ackAnswered(type: AckType, positions: readonly AckPosition[]): Promise<{ type: 'answered' } | Refusal> {
    const ack = this.acknowledging(type, positions);
    if (this.state !== 'open') return NOT_OPEN;
    const result = await this.request('an acknowledgement', 'ackResponse', (requestId) => ({
      ack: { ...ack, requestId },
    }));
    if (result.type !== 'answered') return result;
    const { error, message } = result.answer;
    return error === undefined ? { type: 'answered' } : refused(error, message);
  }

  async lastMessageId(): Promise<LastMessageIdResult> {
    if (this.state !== 'open') return NOT_OPEN;
    const result = await this.request('reading the position', 'lastMessageId', (requestId) => ({
      getLastMessageId: { consumerId: this.id, requestId },
    }));
    if (result.type !== 'answered') return result;
    const { lastMessageId, consumerMarkDeletePosition } = result.answer;
    return {
      type: 'answered',
      last: positionOf(lastMessageId),
      markDelete: positionOf(consumerMarkDeletePosition),
    };
  }

  async seek({ ledgerId, entryId }: EntryPosition): Promise<{ type: 'answered' } | Refusal> {
    if (this.state !== 'open') return NOT_OPEN;
    const result = await this.request('a seek', 'success', (requestId) => ({
      seek: { consumerId: this.id, requestId, messageId: { ledgerId, entryId } },
    }));
    return result.type === 'answered' ? { type: 'answered' } : result;
  }

  answered(result: RequestResult<'success'>): SubscribeResult {
    const opened = this.opening(result);
    return opened.type === 'answered' ? { type: 'subscribed', consumer: this } : opened;
  }

  onMessage(at: AckPosition | undefined, received: Uint8Array): void {
    if (at === undefined) return;
    const bytes = this.retain(received);
    // Copy the position field by field, because the spread operator is several times slower.
    const { ledgerId, entryId, ackSet } = at;
    const entry = ackSet === undefined ? { ledgerId, entryId, bytes } : { ledgerId, entryId, ackSet, bytes };
    if (this.delivery === 'direct') this.events.onEntry(entry);
    else this.emit(() => this.events.onEntry(entry));
  }

  /**
   * Copies an entry out of the receive buffer, unless the entries of this consumer fill most of it. Otherwise, a few queued entries
   * could keep many times their size from being garbage-collected.
   */
  private retain(bytes: Uint8Array): Uint8Array {
    const { buffer } = bytes;
    if (this.connection.users > 1) return bytes.length > (buffer.byteLength * 3) / 4 ? bytes : bytes.slice();
    this.bytesSinceRetained += bytes.length;
    if (this.retained.has(buffer)) return bytes;
    if (this.bytesSinceRetained < buffer.byteLength / 4) return bytes.slice();
    this.retained.add(buffer);
    this.bytesSinceRetained = 0;
    return bytes;
  }

  receive({ reachedEndOfTopic, closeConsumer }: BaseCommand): void {
    if (reachedEndOfTopic !== undefined) {
      this.signs.onEnd();
      this.emit(() => this.events.onEndOfTopic?.());
    } else if (closeConsumer !== undefined) this.closedByBroker();
  }

  private acknowledging(type: AckType, positions: readonly AckPosition[]) {
    positions.forEach(checkPosition);
    if (positions.length === 0 || (type === 'cumulative' && positions.length > 1)) {
      throw new IsthmusError(
        'invalidArgument',
        `${positions.length} positions in one ${type} acknowledgement: ${type === 'cumulative' ? 'one' : 'one or more'}`,
      );
    }
    return { consumerId: this.id, ackType: ACK_TYPES[type], messageId: positions };
  }

  protected readonly closing: MakeRequest = (requestId) => ({ closeConsumer: { consumerId: this.id, requestId } });
}
