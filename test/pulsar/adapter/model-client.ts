/**
 * A client of the model of a broker in the same process: the product's producers and consumers on one connection without a socket.
 * It looks nothing up, sends no pings, and has no timeouts, so it leaves no timer behind.
 */

import type { BrokerSocket, LinkHandler } from '../../../src/pulsar/adapter/protocol/broker-socket.js';
import { type Command, decodeCommand, encodeCommand } from '../../../src/pulsar/adapter/protocol/commands.js';
import { Connection } from '../../../src/pulsar/adapter/protocol/connection.js';
import { openConsumer } from '../../../src/pulsar/adapter/protocol/consumer.js';
import { EntryCommandReader } from '../../../src/pulsar/adapter/protocol/entry-commands.js';
import { FrameWriter } from '../../../src/pulsar/adapter/protocol/frames.js';
import type { ConnectionEnd, PulsarClient } from '../../../src/pulsar/adapter/protocol/index.js';
import { layoutStream } from '../../../src/pulsar/adapter/protocol/layout-stream.js';
import { openProducer } from '../../../src/pulsar/adapter/protocol/producer.js';
import { getOrCreateSchema, getSchema } from '../../../src/pulsar/adapter/protocol/schemas.js';
import type { ServiceUrl } from '../../../src/pulsar/adapter/protocol/service-url.js';
import { readSettings } from '../../../src/pulsar/adapter/protocol/settings.js';
import { openStream } from '../../../src/pulsar/adapter/protocol/stream.js';
import { CLIENT_VERSION, PROTOCOL_VERSION } from '../../../src/pulsar/adapter/protocol/token.js';
import { topicsStream } from '../../../src/pulsar/adapter/protocol/topics-stream.js';
import type { Clock } from '../../../src/supervisor/ports/index.js';
import type { Broker } from '../../world/broker/broker.js';
import { serviceUrlOf } from '../../world/broker/connection.js';
import { Process } from '../../world/machine/loop.js';
import type { Peer } from '../../world/machine/network.js';

/** Runs a task later, and keeps the order of tasks. */
export type Later = (task: () => void) => unknown;

const STILL: Clock = { now: () => 0, sleep: () => new Promise(() => undefined) };
const ignore = () => undefined;

/** Stands in for a `BrokerSocket`. The broker gets each command at once, and its frames arrive through `deliver`. */
class Link implements Pick<BrokerSocket, keyof BrokerSocket> {
  handler: LinkHandler = { onUp: ignore, onCommand: ignore, onEnd: ignore };
  token: string | undefined;
  readonly lastHeardMs = 0;
  confirmedAtMs = 0;
  readonly keepAlive = ignore;
  readonly ping = (onEnd?: () => void) => onEnd?.();
  readonly limitFrames = ignore;
  private readonly frames = new FrameWriter();
  private readonly reader = new EntryCommandReader();
  private server: Peer | undefined;

  constructor(broker: Broker, deliver: Later) {
    const client: Peer = {
      onBytes: (frame) => deliver(() => this.server && this.receive(frame)),
      onClose: () => deliver(() => this.end('lost', 'closed by the other side')),
    };
    this.server = broker.accept(client, new Process(broker.loop, 'test'));
    this.send({ connect: { clientVersion: CLIENT_VERSION, protocolVersion: PROTOCOL_VERSION } });
  }

  send(command: Command): void {
    this.frames.add(encodeCommand(command));
    this.flush();
  }

  sendEntry(...send: Parameters<FrameWriter['addSend']>): void {
    this.frames.addSend(...send);
    this.flush();
  }

  end(cause: ConnectionEnd['cause'], reason: string): void {
    const { server } = this;
    if (server === undefined) return;
    this.server = undefined;
    server.onClose();
    this.handler.onEnd({ cause, reason });
  }

  private flush(): void {
    const bytes = Buffer.concat(this.frames.take());
    this.server?.onBytes(bytes);
  }

  private receive(frame: Uint8Array): void {
    const { reader, handler } = this;
    const commandEnd = 8 + new DataView(frame.buffer, frame.byteOffset).getUint32(4);
    const type = reader.read(frame, 8, commandEnd);
    if (type === 'message')
      handler.onMessage?.(reader.endpointId, reader.position, Uint8Array.from(frame.subarray(commandEnd)));
    else if (type === 'sendReceipt') handler.onReceipt?.(reader.endpointId, reader.sequenceId, reader.position);
    else handler.onCommand(decodeCommand(frame.subarray(8, commandEnd)));
  }
}

/** `close` cuts the connection. The next call opens another one. */
export function modelClient(broker: Broker, deliver: Later, now = STILL.now): PulsarClient {
  const options = { serviceUrls: [serviceUrlOf(broker.name)], clock: { ...STILL, now } };
  const settings = readSettings(options, new AbortController().signal);
  const target = { url: settings.serviceUrls[0] as ServiceUrl };
  const connected = { serverVersion: '', featureFlags: { supportsScalableTopics: true } };
  let current: Connection | undefined;
  const connection = (): Connection => {
    if (current === undefined || current.ended !== undefined) {
      current = new Connection(new Link(broker, deliver) as unknown as BrokerSocket, target, settings, connected);
    }
    return current;
  };
  return {
    openProducer: async (producer, events) => openProducer(connection(), producer, events, ignore),
    subscribe: async (consumer, events) =>
      openConsumer(connection(), consumer, events, { onEnd: ignore, onMoved: ignore }),
    openLayoutSession: async (topic, events) => openStream(connection(), layoutStream(topic), events),
    watchTopics: async (namespace, events) => openStream(connection(), topicsStream(namespace), events),
    getSchema: async (topic, version) => getSchema(connection(), topic, version),
    getOrCreateSchema: async (topic, schema) => getOrCreateSchema(connection(), topic, schema),
    maxMessageBytes: async () => ({ type: 'answered', bytes: connection().maxMessageBytes }),
    close: async () => current?.end('lost', 'cut'),
  };
}
