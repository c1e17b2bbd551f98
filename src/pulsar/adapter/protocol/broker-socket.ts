/** A socket to a broker. It sends pings, and writes all commands of one turn of the event loop together. */
import { connect as connectTcp, isIP, type OnReadOpts, type Socket } from 'node:net';
import { type ConnectionOptions, checkServerIdentity, connect as connectTls } from 'node:tls';
import type { EntryBuffers } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { after, couldBeWord, onNextTurn, timeOfDay, withoutSecrets } from '../../../platform/index.js';
import { type BaseCommand, type Command, decodeCommand, encodeCommand } from './commands.js';
import type { SendFlag } from './entry-commands.js';
import { EntryCommandReader } from './entry-commands.js';
import { FrameDecoder, FrameWriter } from './frames.js';
import type { ServiceUrl } from './service-url.js';
import type { Settings } from './settings.js';
import type { AckPosition, ConnectionEnd, EntryPosition } from './types.js';
import { SERVER_ERROR } from './types.js';

/** The largest allowed message, in bytes, until the broker reports its own limit. */
export const DEFAULT_MAX_MESSAGE_BYTES = 5 * 1024 * 1024;

/** A frame may be larger than the largest message by this number of bytes, which leaves room for the command. */
const FRAME_MARGIN_BYTES = 64 * 1024;

export interface LinkHandler {
  /** Called when the socket is connected. With TLS, the handshake is complete by then. */
  onUp(): void;
  /** Called for each command from the broker, except MESSAGE and SEND_RECEIPT, which have their own callbacks. */
  onCommand(command: BaseCommand): void;
  onMessage?(consumerId: bigint, at: AckPosition | undefined, entry: Uint8Array): void;
  onReceipt?(producerId: bigint, sequenceId: bigint, at: EntryPosition | undefined): void;
  /** Called once when the connection has ended. No other callback is called afterwards. */
  onEnd(end: ConnectionEnd): void;
}

export class BrokerSocket {
  lastHeardMs: number;
  /** When the last request or ping was sent that the broker has answered, in milliseconds since the epoch. */
  confirmedAtMs = 0;
  /** The unanswered pings, oldest first. A pong does not name its ping. */
  private readonly pings: { readonly atMs: number; readonly onEnd: (() => void) | undefined }[] = [];
  // Users log producers and consumers, which refer to this object. Fields with `#` are never printed. The socket has
  // the private key, and the frames have the token.
  #token: string | undefined;
  readonly #socket: Socket;
  private readonly decoder: FrameDecoder;
  private readonly entryCommand = new EntryCommandReader();
  readonly #frames = new FrameWriter();
  private willWrite = false;
  private hasEnded = false;
  private cancelTick = () => {};
  /** When the first ping since the last received byte was sent. */
  private pingedAtMs: number | undefined;
  private readonly onClosing = () => this.end('closedHere', 'the client was closed');

  constructor(
    url: ServiceUrl,
    private readonly settings: Settings,
    public handler: LinkHandler,
  ) {
    this.lastHeardMs = settings.clock.now();
    this.decoder = new FrameDecoder(DEFAULT_MAX_MESSAGE_BYTES + FRAME_MARGIN_BYTES, this.take.bind(this));
    const onread: OnReadOpts = {
      buffer: () => this.decoder.space,
      callback: (count, buffer) => {
        this.receive(buffer.subarray(0, count));
        return true;
      },
    };
    this.#socket = url.tls ? dialTls(url, settings, onread) : connectTcp({ host: url.host, port: url.port, onread });
    this.#socket.setNoDelay(true);
    settings.closing.addEventListener('abort', this.onClosing);
    this.#socket.once(url.tls ? 'secureConnect' : 'connect', () => this.handler.onUp());
    this.#socket.on('error', (error) => this.end('lost', messageOf(error)));
    this.#socket.on('close', () => this.end('lost', this.decoder.end() ?? 'closed by the other side'));
  }

  /** The token that was last sent on this socket. */
  get token(): string | undefined {
    return this.#token;
  }

  set token(token: string) {
    this.#token = token;
  }

  /**
   * Sets the size limit for messages received from the broker, in bytes. The limit never drops below the default, because the
   * broker may still deliver large entries that were stored before its own limit was lowered.
   */
  limitFrames(maxMessageBytes: number): void {
    this.decoder.maxFrameBytes = Math.max(maxMessageBytes, DEFAULT_MAX_MESSAGE_BYTES) + FRAME_MARGIN_BYTES;
  }

  send(command: Command): void {
    this.#frames.add(encodeCommand(command));
    this.writeSoon();
  }

  sendEntry(producerId: bigint, sequenceId: bigint, messages: number, entry: EntryBuffers, flag?: SendFlag): void {
    this.#frames.addSend(producerId, sequenceId, messages, entry, flag);
    this.writeSoon();
  }

  /** Writes all frames of one turn of the event loop together. */
  private writeSoon(): void {
    if (this.willWrite) return;
    this.willWrite = true;
    onNextTurn(() => {
      this.willWrite = false;
      const pieces = this.#frames.take();
      if (this.hasEnded) return;
      this.#socket.cork();
      for (const piece of pieces) this.#socket.write(piece);
      this.#socket.uncork();
    });
  }

  /**
   * Starts to send pings. The connection ends if the broker sends nothing for two intervals, and has had one interval to answer a
   * ping. Without the second rule, a process that was too busy to send its pings would close all its healthy connections.
   */
  keepAlive(): void {
    const { clock, keepAliveMs } = this.settings;
    if (this.patienceMs <= 0) {
      // Process received bytes before checking the keep-alive timeout. Otherwise, a process that was suspended would close a
      // healthy connection when it resumes.
      onNextTurn(() => this.endIfSilent());
      return;
    }
    this.ping();
    this.pingedAtMs ??= clock.now();
    this.cancelTick = after(clock, Math.min(keepAliveMs, this.patienceMs), () => this.keepAlive());
  }

  /** Calls `onEnd` when the broker has answered, or the connection has ended. */
  ping(onEnd?: () => void): void {
    if (this.hasEnded) return onEnd?.();
    this.send({ ping: {} });
    this.pings.push({ atMs: timeOfDay(this.settings.clock), onEnd });
  }

  private takePong(): void {
    const ping = this.pings.shift();
    this.confirmedAtMs = Math.max(this.confirmedAtMs, ping?.atMs ?? 0);
    ping?.onEnd?.();
  }

  /** The time that the broker has left to send something. */
  private get patienceMs(): number {
    const { clock, keepAliveMs } = this.settings;
    const nowMs = clock.now();
    return Math.max(this.lastHeardMs + 2 * keepAliveMs, (this.pingedAtMs ?? nowMs) + keepAliveMs) - nowMs;
  }

  /** Ends the connection immediately. Unwritten bytes are lost. */
  end(cause: ConnectionEnd['cause'], reason: string): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.cancelTick();
    this.settings.closing.removeEventListener('abort', this.onClosing);
    this.#socket.destroy();
    this.handler.onEnd({ cause, reason });
    for (const { onEnd } of this.pings.splice(0)) onEnd?.();
  }

  private endIfSilent(): void {
    if (this.hasEnded) return;
    if (this.patienceMs > 0) this.keepAlive();
    else this.end('silent', `no byte was received for ${2 * this.settings.keepAliveMs} ms`);
  }

  private receive(chunk: Uint8Array): void {
    this.lastHeardMs = this.settings.clock.now();
    this.pingedAtMs = undefined;
    const fault = this.decoder.push(chunk);
    if (fault !== undefined) this.end('protocol', fault);
  }

  private take(bytes: Uint8Array, start: number, commandEnd: number, end: number): void {
    if (this.hasEnded) return;
    const { entryCommand, handler } = this;
    let type: ReturnType<EntryCommandReader['read']>;
    let command: BaseCommand | undefined;
    try {
      type = entryCommand.read(bytes, start, commandEnd);
      if (type === undefined) command = decodeCommand(bytes.subarray(start, commandEnd));
    } catch (error) {
      return this.end('protocol', `a command that cannot be read: ${messageOf(error)}`);
    }
    const { endpointId, sequenceId, position } = entryCommand;
    if (type === 'message') handler.onMessage?.(endpointId, position, bytes.subarray(commandEnd, end));
    else if (type === 'sendReceipt') handler.onReceipt?.(endpointId, sequenceId, position);
    else if (command?.ping !== undefined) this.send({ pong: {} });
    else if (command?.pong !== undefined) this.takePong();
    else if (command !== undefined) handler.onCommand(this.withoutToken(command));
  }

  private withoutToken(command: BaseCommand): BaseCommand {
    const { error } = command;
    if (error === undefined || this.#token === undefined) return command;
    // Callers decide on the words of all errors except a refused token, so a token such as `limit` must stay there.
    if (error.error !== SERVER_ERROR.authentication && couldBeWord(this.#token)) return command;
    return { ...command, error: { ...error, message: withoutSecrets(error.message, this.#token) } };
  }
}

function dialTls(url: ServiceUrl, { tls, sniProxy }: Settings, onread: OnReadOpts): Socket {
  const { ca, certificate, serverName = url.host } = tls;
  const { host, port } = sniProxy ?? url;
  // An SNI proxy needs the broker's own name, even if all brokers have a certificate with another one.
  const servername = sniProxy === undefined ? serverName : url.host;
  if (sniProxy !== undefined && isIP(servername) !== 0) {
    throw new Error('an SNI proxy routes by host names, and this is an IP address');
  }
  // Node's typings for TLS connections lack the option `onread`.
  const options: ConnectionOptions & { onread: OnReadOpts } = {
    host,
    port,
    onread,
    // Do not send an IP address as server name, which TLS does not allow. The certificate must still contain the address.
    ...(isIP(servername) === 0 ? { servername } : {}),
    ...(ca === undefined ? {} : { ca: typeof ca === 'string' ? ca : ca() }),
    ...certificate?.(),
    checkServerIdentity: (_, certificate) => checkServerIdentity(serverName, certificate),
  };
  return connectTls(options);
}
