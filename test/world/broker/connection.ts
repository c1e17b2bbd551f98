/** The broker's end of a connection of the binary protocol: frames, the handshake, tokens, pings and look-ups. */
import {
  type BaseCommand,
  type Command,
  decodeCommand,
  encodeCommand,
} from '../../../src/pulsar/adapter/protocol/commands.js';
import type { Process } from '../machine/loop.js';
import { hostOf, type Peer } from '../machine/network.js';
import { ADMIN, type Credentials, credentialsOf, mayUse } from './access.js';
import type { Broker, Step } from './broker.js';
import { ConsumerCommands } from './consumer-commands.js';
import { ProducerCommands } from './producer-commands.js';
import { CODE, NotModelled, Refusal } from './refusal.js';
import { addSchema, tellSchema } from './schemas.js';
import { WatchCommands } from './watch-commands.js';

export type Body<Name extends keyof BaseCommand> = NonNullable<BaseCommand[Name]>;

/** The request id of a command that the broker sends by itself. */
export const NO_REQUEST = 2n ** 64n - 1n;
/** A connection is closed if nothing arrives between two pings. */
const KEEP_ALIVE_MS = 30_000;
const NOTHING = new Uint8Array(0);

export const serviceUrlOf = (cluster: string): string => `pulsar://${hostOf(cluster)}:6650`;

export class Connection implements Peer {
  clientVersion = '';
  private readonly producers = new ProducerCommands(this);
  private readonly consumers = new ConsumerCommands(this);
  private readonly watches = new WatchCommands(this);
  private unread: Buffer = Buffer.alloc(0);
  private wasHeard = true;
  private credentials: Credentials = { role: ADMIN, expiresAtMs: Number.POSITIVE_INFINITY };
  private isChallenged = false;
  private isPaused = false;

  constructor(
    readonly broker: Broker,
    private readonly client: Peer,
    readonly process: Process,
  ) {
    broker.connections.add(this);
    this.keepAlive();
  }

  get isOpen(): boolean {
    return this.broker.connections.has(this);
  }

  onBytes(bytes: Uint8Array): void {
    this.wasHeard = true;
    let rest = Buffer.concat([this.unread, bytes]);
    while (this.isOpen && !this.isPaused && rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE(0)) {
      const [end, commandEnd] = [4 + rest.readUInt32BE(0), 8 + rest.readUInt32BE(4)];
      this.receive(decodeCommand(rest.subarray(8, commandEnd)), rest.subarray(commandEnd, end));
      rest = rest.subarray(end);
    }
    this.unread = rest;
  }

  /** Reads no command for a time. A close is still noticed. */
  pause(ms: number): void {
    if (ms <= 0) return;
    this.isPaused = true;
    this.broker.later(ms, () => {
      this.isPaused = false;
      this.onBytes(NOTHING);
    });
  }

  onClose(): void {
    if (!this.broker.connections.delete(this)) return;
    for (const commands of [this.producers, this.consumers, this.watches]) commands.closeAll();
  }

  close(): void {
    this.onClose();
    this.client.onClose();
  }

  write(command: Command, entry: Uint8Array = NOTHING): void {
    if (!this.isOpen || !this.broker.isUp) return;
    const bytes = encodeCommand(command);
    const frame = Buffer.allocUnsafe(8 + bytes.length + entry.length);
    frame.writeUInt32BE(frame.length - 4, 0);
    frame.writeUInt32BE(bytes.length, 4);
    frame.set(bytes, 8);
    frame.set(entry, 8 + bytes.length);
    this.client.onBytes(frame);
  }

  refuse(requestId: bigint, { code, message }: Refusal): void {
    this.trace(() => `is refused: ${message}`);
    this.write({ error: { requestId, error: code, message } });
  }

  /** Returns why the broker does not serve a request about a topic now. */
  whyRefused(topic: string, action?: 'produce' | 'consume'): Refusal | undefined {
    if (!this.may(topic, action)) return new Refusal(CODE.authorization, 'Client is not authorized');
    return this.broker.ownerless.has(topic) || this.broker.refusesForLoad()
      ? new Refusal(CODE.serviceNotReady, 'Topic is temporarily unavailable')
      : undefined;
  }

  may(topic: string, action?: 'produce' | 'consume'): boolean {
    return mayUse(this.broker, this.credentials.role, topic, action);
  }

  /** The watches stay open. */
  closeForbidden(): void {
    this.producers.closeForbidden();
    this.consumers.closeForbidden();
  }

  /** Asks for a new token when the last one has expired, and closes the connection if none has come by the next check. */
  checkToken(): void {
    if (this.credentials.expiresAtMs > this.broker.loop.nowMs) return;
    if (this.isChallenged) return this.close();
    this.isChallenged = true;
    this.broker.note('tokenChallenged', () => `asks ${this.process.name} for a new token`);
    this.write({ authChallenge: {} });
  }

  trace(text: () => string): void {
    this.broker.trace(() => `${this.process.name} ${text()}`);
  }

  step(step: Step['step'], topic: string, isDurable?: boolean): void {
    this.broker.observer.onStep?.({ step, topic, process: this.process, isDurable });
  }

  receive(command: BaseCommand, entry: Uint8Array): void {
    const { producers, consumers, watches } = this;
    if (command.ping) this.write({ pong: {} });
    else if (command.connect) this.connect(command.connect);
    else if (command.lookup) this.lookUp(command.lookup);
    else if (command.producer) producers.open(command.producer);
    else if (command.send) producers.send(command.send, entry);
    else if (command.closeProducer) producers.close(command.closeProducer);
    else if (command.subscribe) consumers.open(command.subscribe);
    else if (command.flow) consumers.flow(command.flow);
    else if (command.ack) consumers.acknowledge(command.ack);
    else if (command.seek) consumers.seek(command.seek);
    else if (command.getLastMessageId) consumers.tellLast(command.getLastMessageId);
    else if (command.closeConsumer) consumers.close(command.closeConsumer);
    else if (command.layoutLookup) watches.watchLayout(command.layoutLookup);
    else if (command.layoutClose) watches.close(command.layoutClose.sessionId);
    else if (command.watchTopics) watches.watchTopics(command.watchTopics);
    else if (command.watchTopicsClose) watches.close(command.watchTopicsClose.watchId);
    else if (command.getSchema) tellSchema(this, command.getSchema);
    else if (command.getOrCreateSchema) addSchema(this, command.getOrCreateSchema);
    else if (command.authResponse) this.authenticate(command.authResponse.response?.authData);
    else if (command.findCoordinator) {
      this.refuse(command.findCoordinator.requestId, new Refusal(CODE.notAllowed, 'Transactions are not enabled.'));
    } else if (!command.pong) throw new NotModelled(`the command ${command.type}`);
  }

  private authenticate(token: Uint8Array | undefined): void {
    const credentials = credentialsOf(this.broker, token && Buffer.from(token).toString());
    this.isChallenged = false;
    if (credentials !== undefined) this.credentials = credentials;
    else {
      this.refuse(NO_REQUEST, new Refusal(CODE.authentication, 'Failed to authenticate'));
      this.close();
    }
  }

  private connect({ clientVersion, authData }: Body<'connect'>): void {
    this.authenticate(authData);
    const { maxMessageBytes: maxMessageSize } = this.broker.settings;
    this.clientVersion = clientVersion;
    const featureFlags = { supportsScalableTopics: this.broker.settings.olderVersion === undefined };
    this.write({
      connected: {
        serverVersion: `Pulsar Server${this.broker.version}`,
        protocolVersion: 21,
        featureFlags,
        maxMessageSize,
      },
    });
  }

  private lookUp({ requestId, topic }: Body<'lookup'>): void {
    const { code, message } = this.whyRefused(topic) ?? {};
    if (code !== undefined) {
      const error = code === CODE.serviceNotReady ? CODE.tooManyRequests : code;
      return this.write({ lookupResponse: { requestId, response: 2, error, message } });
    }
    const brokerServiceUrl = serviceUrlOf(this.broker.name);
    this.write({ lookupResponse: { requestId, response: 1, brokerServiceUrl, proxyThroughServiceUrl: true } });
  }

  private keepAlive(): void {
    if (!this.isOpen) return;
    if (!this.wasHeard) return this.close();
    this.wasHeard = false;
    this.broker.later(KEEP_ALIVE_MS, () => {
      this.write({ ping: {} });
      this.keepAlive();
    });
  }
}
