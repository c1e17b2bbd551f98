/** Serves a broker in memory over Pulsar's binary protocol, as far as the replication of idle topics needs it. */
import type { Socket } from 'node:net';
import type { Layout } from 'isthmus';
import {
  type BaseCommand,
  type Command,
  decodeCommand,
  encodeCommand,
} from '../../../src/adapters/pulsar/protocol/commands.js';
import { FrameDecoder } from '../../../src/adapters/pulsar/protocol/frames.js';
import {
  type Consumer,
  type Producer,
  type Refusal,
  SERVER_ERROR,
} from '../../../src/adapters/pulsar/protocol/index.js';
import type { MemoryBroker } from '../../../test/adapters/pulsar/memory-broker.js';

export interface SimulatedCluster {
  readonly name: string;
  readonly broker: MemoryBroker;
  /** The scalable topics, by `tenant/namespace/name`. All have the same layout with one segment. */
  readonly topics: ReadonlySet<string>;
  readonly layout: Layout;
}

const NOWHERE = { ledgerId: 0n, entryId: -1n };
const EMPTY = new Uint8Array(0);
let namedProducers = 0;

export function frame(command: Command, bytes: Uint8Array = EMPTY): Buffer {
  const encoded = encodeCommand(command);
  const sizes = Buffer.alloc(8);
  sizes.writeUInt32BE(4 + encoded.length + bytes.length, 0);
  sizes.writeUInt32BE(encoded.length, 4);
  return Buffer.concat([sizes, encoded, bytes]);
}

export function serveClient(socket: Socket, url: string, cluster: SimulatedCluster): void {
  const client = cluster.broker.client();
  const producers = new Map<bigint, Producer>();
  const consumers = new Map<bigint, Consumer>();
  const ignore = () => undefined;
  const say = (command: Command, bytes?: Uint8Array) => void socket.write(frame(command, bytes));
  const refuse = (requestId: bigint, refusal: Refusal) => {
    const error = refusal.type === 'refused' ? refusal.code : 0;
    say({ error: { requestId, error, message: 'refused' } });
  };

  const openProducer = async ({ topic, producerId, requestId, producerName }: NonNullable<BaseCommand['producer']>) => {
    const name = producerName || `${cluster.name}-0-${namedProducers++}`;
    const result = await client.openProducer(
      { topic, name },
      {
        onReceipt: ({ sequenceId, at }) => say({ sendReceipt: { producerId, sequenceId, messageId: at ?? NOWHERE } }),
        onSendError: ignore,
        onClosed: ignore,
      },
    );
    if (result.type !== 'opened') return refuse(requestId, result);
    producers.set(producerId, result.producer);
    say({ producerSuccess: { requestId, producerName: name, topicEpoch: 0n } });
  };

  const subscribe = async (asked: NonNullable<BaseCommand['subscribe']>) => {
    const { topic, subscription, consumerId, requestId, startMessageId = NOWHERE } = asked;
    const result = await client.subscribe(
      asked.durable === false
        ? { topic, subscription, durable: false, from: startMessageId }
        : { topic, subscription, durable: true, startsAtEnd: asked.initialPosition === 0 },
      { onEntry: ({ bytes, ...messageId }) => say({ message: { consumerId, messageId } }, bytes), onClosed: ignore },
    );
    if (result.type !== 'subscribed') return refuse(requestId, result);
    consumers.set(consumerId, result.consumer);
    say({ success: { requestId } });
  };

  const tellEnd = async ({ consumerId, requestId }: NonNullable<BaseCommand['getLastMessageId']>) => {
    const answer = await consumers.get(consumerId)?.lastMessageId();
    if (answer?.type !== 'answered') return refuse(requestId, { type: 'unreachable', reason: 'closed' });
    const consumerMarkDeletePosition = answer.markDelete ?? NOWHERE;
    const lastMessageId = answer.last ?? { ...consumerMarkDeletePosition, entryId: -1n };
    say({ lastMessageId: { requestId, lastMessageId, consumerMarkDeletePosition } });
  };

  const close = async (parts: Map<bigint, Producer | Consumer>, id: bigint, requestId: bigint) => {
    await parts.get(id)?.close();
    parts.delete(id);
    say({ success: { requestId } });
  };

  const decoder = new FrameDecoder(10_000_000, (bytes, start, commandEnd, end) => {
    const command = decodeCommand(bytes.subarray(start, commandEnd));
    const { send, flow, ack, closeProducer, closeConsumer } = command;
    const answer = answerOf(command, url, cluster);
    if (answer !== undefined) say(answer);
    if (command.producer) void openProducer(command.producer);
    if (command.subscribe) void subscribe(command.subscribe);
    if (command.getLastMessageId) void tellEnd(command.getLastMessageId);
    if (send)
      producers
        .get(send.producerId)
        ?.send(send.sequenceId, 1, { head: bytes.subarray(commandEnd, end), payload: EMPTY });
    if (flow) consumers.get(flow.consumerId)?.flow(flow.messagePermits);
    if (ack)
      consumers.get(ack.consumerId)?.ack(
        'cumulative',
        (ack.messageId ?? []).map(({ ledgerId, entryId }) => ({ ledgerId, entryId })),
      );
    if (ack?.requestId) say({ ackResponse: { consumerId: ack.consumerId, requestId: ack.requestId } });
    if (closeProducer) void close(producers, closeProducer.producerId, closeProducer.requestId);
    if (closeConsumer) void close(consumers, closeConsumer.consumerId, closeConsumer.requestId);
  });
  socket.on('error', ignore);
  socket.on('close', () => void client.close());
  socket.on('data', (chunk) => decoder.push(chunk));
}

/** Answers the commands that change nothing. */
function answerOf(command: BaseCommand, url: string, { topics, layout }: SimulatedCluster): Command | undefined {
  const { lookup, layoutLookup, watchTopics, getSchema, findCoordinator } = command;
  const notFound = { error: SERVER_ERROR.topicNotFound, message: 'not found' };
  if (command.ping) return { pong: {} };
  if (command.connect) {
    const featureFlags = { supportsScalableTopics: true };
    return { connected: { serverVersion: 'bench', protocolVersion: 21, maxMessageSize: 5 << 20, featureFlags } };
  }
  if (lookup) return { lookupResponse: { requestId: lookup.requestId, response: 1, brokerServiceUrl: url } };
  if (getSchema) return { getSchemaResponse: { requestId: getSchema.requestId, errorCode: notFound.error } };
  if (findCoordinator) return { findCoordinatorResponse: { requestId: findCoordinator.requestId } };
  if (watchTopics) {
    const snapshot = { topics: Array.from(topics, (topic) => `topic://${topic}`) };
    return { watchTopicsUpdate: { watchId: watchTopics.watchId, snapshot } };
  }
  if (layoutLookup === undefined) return undefined;
  const { sessionId, topic } = layoutLookup;
  if (!topics.has(topic.replace('topic://', ''))) return { layoutUpdate: { sessionId, ...notFound } };
  const segments = layout.active.map(({ segmentId, range, createdAtMs, entryBucketSplits }) => ({
    ...{ segmentId: BigInt(segmentId), hashStart: range.start, hashEnd: range.end, state: 0 },
    ...{ createdAtEpoch: 0n, createdAtMs: BigInt(createdAtMs), entryBucketSplits },
  }));
  return { layoutUpdate: { sessionId, dag: { epoch: 0n, segments } } };
}
