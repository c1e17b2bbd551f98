/** One connection to a broker. When it ends, its requests, producers and consumers get the reason. It is never reopened. */

import type { EntryBuffers } from '../../../modules/entry/index.js';
import { after, timeOfDay } from '../../../platform/index.js';
import { type BrokerSocket, DEFAULT_MAX_MESSAGE_BYTES } from './broker-socket.js';
import {
  type AnswerName,
  addressee,
  answeredRequest,
  type BaseCommand,
  type Command,
  refused,
  unreachable,
} from './commands.js';
import type { SendFlag } from './entry-commands.js';
import type { Repeatable } from './repeated-failures.js';
import type { Target } from './service-url.js';
import type { Settings } from './settings.js';
import { answerChallenge, endRefused } from './token.js';
import { type AckPosition, type ConnectionEnd, type EntryPosition, type Refusal, SERVER_ERROR } from './types.js';

/** The broker uses this request id for an error that concerns the whole connection. */
const NO_REQUEST = 2n ** 64n - 1n;

export interface Receiver {
  receive(command: BaseCommand): void;
  onMessage?(at: AckPosition | undefined, entry: Uint8Array): void;
  onReceipt?(sequenceId: bigint, at: EntryPosition | undefined): void;
  /** Called once, when the connection has ended. Nothing is received afterwards. */
  disconnected(end: ConnectionEnd): void;
}

type Answer = { readonly type: 'command'; readonly command: BaseCommand } | Refusal;

export type RequestResult<Name extends AnswerName> =
  { readonly type: 'answered'; readonly answer: NonNullable<BaseCommand[Name]> } | Refusal;

export type MakeRequest = (requestId: bigint) => Command;

export class Connection {
  /** The largest message that the broker accepts, in bytes. */
  readonly maxMessageBytes: number;
  readonly hasScalableTopics: boolean;
  inFlightBytes = 0;
  ended: ConnectionEnd | undefined;
  /** True if a request keeps failing on this connection. Its users stay, and new ones get another connection. */
  isRetired = false;
  private readonly answers = new Map<bigint, (answer: Answer) => void>();
  private readonly endpoints = new Map<bigint, Receiver>();
  private lastId = 0n;
  private waitingForRoom: (() => void)[] = [];

  constructor(
    private readonly socket: BrokerSocket,
    readonly target: Target,
    readonly settings: Settings,
    { maxMessageSize = 0, featureFlags }: NonNullable<BaseCommand['connected']>,
  ) {
    this.maxMessageBytes = maxMessageSize > 0 ? maxMessageSize : DEFAULT_MAX_MESSAGE_BYTES;
    this.hasScalableTopics = featureFlags?.supportsScalableTopics ?? false;
    socket.limitFrames(this.maxMessageBytes);
    socket.handler = {
      onUp: () => undefined,
      onCommand: (command) => this.receive(command),
      // Ignore commands for a producer or consumer that is already closed.
      onMessage: (consumerId, at, entry) => this.endpoints.get(consumerId)?.onMessage?.(at, entry),
      onReceipt: (producerId, sequenceId, at) => this.endpoints.get(producerId)?.onReceipt?.(sequenceId, at),
      onEnd: (end) => this.finish(end),
    };
    socket.keepAlive();
  }

  get lastHeardMs(): number {
    return this.socket.lastHeardMs;
  }

  get confirmedAtMs(): number {
    return this.socket.confirmedAtMs;
  }

  /** The number of producers, consumers and watches. */
  get users(): number {
    return this.endpoints.size;
  }

  get isUnused(): boolean {
    return this.endpoints.size === 0 && this.answers.size === 0;
  }

  get hasRoom(): boolean {
    return this.inFlightBytes < this.settings.maxInFlightBytes;
  }

  /** Returns a new id for a request, a producer or a consumer. */
  newId(): bigint {
    this.lastId += 1n;
    return this.lastId;
  }

  send(command: Command): void {
    this.socket.send(command);
  }

  /** Resolves when the broker has answered, or the connection has ended. */
  ping(): Promise<void> {
    return new Promise((resolve) => this.socket.ping(resolve));
  }

  /** Sends an entry, and adds its size to the bytes in flight. The caller must subtract the size later with `removeInFlight`. */
  sendEntry(producerId: bigint, sequenceId: bigint, messages: number, entry: EntryBuffers, flag?: SendFlag): void {
    this.inFlightBytes += entry.head.length + entry.payload.length;
    this.socket.sendEntry(producerId, sequenceId, messages, entry, flag);
  }

  /** Subtracts an entry's size from the bytes in flight, once the send is answered or abandoned. */
  removeInFlight(bytes: number): void {
    this.inFlightBytes -= bytes;
    if (this.hasRoom) this.wake();
  }

  /** Resolves when the bytes in flight drop below the limit. May resolve early, so the caller must check again. */
  roomChange(): Promise<void> {
    return new Promise((resolve) => this.waitingForRoom.push(resolve));
  }

  wake(): void {
    const waiting = this.waitingForRoom;
    if (waiting.length === 0) return;
    this.waitingForRoom = [];
    for (const resolve of waiting) resolve();
  }

  attach(id: bigint, endpoint: Receiver): void {
    this.endpoints.set(id, endpoint);
  }

  detach(id: bigint): void {
    this.endpoints.delete(id);
  }

  /** Sends a request to the broker, and resolves with the response or a timeout error. */
  request<Name extends AnswerName>(name: Name, make: MakeRequest): Promise<RequestResult<Name>> {
    return new Promise((resolve) => this.ask(name, make, resolve));
  }

  /** Like `request`, for a request without a consumer or producer that its caller repeats after a failure. */
  async repeatable<Name extends AnswerName>(
    repeatable: Repeatable,
    name: Name,
    make: MakeRequest,
  ): Promise<RequestResult<Name>> {
    const sentAtMs = this.settings.clock.now();
    const result = await this.request(name, make);
    return this.counted(repeatable, sentAtMs, result);
  }

  /** Counts a timeout as a failure of a request, and any answer as its success. */
  counted<Name extends AnswerName>(
    request: Repeatable,
    sentAtMs: number,
    result: RequestResult<Name>,
  ): RequestResult<Name> {
    const { failures } = this.settings;
    if (result.type !== 'unreachable') failures.succeeded(request);
    else if (this.ended === undefined)
      return unreachable(failures.failed(request, this, { ...result, sentAtMs }).reason);
    return result;
  }

  /**
   * Sends a request to the broker, and calls `onAnswer` with the response or a timeout error. If the request opens a producer
   * that must wait for exclusive access, `onAnswer` is called again when the wait ends; this wait has no timeout.
   */
  ask<Name extends AnswerName>(name: Name, make: MakeRequest, onAnswer: (result: RequestResult<Name>) => void): void {
    if (this.ended !== undefined) return onAnswer(unreachable(this.ended.reason));
    const limitMs = this.settings.requestTimeoutMs;
    const [requestId, sentAtMs] = [this.newId(), timeOfDay(this.settings.clock)];
    const cancel = after(this.settings.clock, limitMs, () => {
      this.answers.delete(requestId);
      onAnswer(unreachable(`no answer within ${limitMs} ms`));
    });
    this.answers.set(requestId, (result) => {
      cancel();
      if (result.type !== 'command') return onAnswer(result);
      this.socket.confirmedAtMs = Math.max(this.socket.confirmedAtMs, sentAtMs);
      const answer = result.command[name];
      if (answer !== undefined) return onAnswer({ type: 'answered', answer });
      onAnswer(unreachable(`answered by a command of type ${result.command.type}`));
    });
    this.send(make(requestId));
  }

  end(cause: ConnectionEnd['cause'], reason: string): void {
    this.socket.end(cause, reason);
  }

  private receive(command: BaseCommand): void {
    const endpointId = addressee(command);
    if (endpointId !== undefined) return this.endpoints.get(endpointId)?.receive(command);
    const { error, authChallenge } = command;
    if (error?.requestId === NO_REQUEST) {
      if (error.error === SERVER_ERROR.authentication) return endRefused(this.socket, this.settings, error.message);
      return this.end('lost', error.message);
    }
    const requestId = answeredRequest(command);
    if (requestId !== undefined) return this.answer(requestId, command);
    if (authChallenge !== undefined) void answerChallenge(this.socket, this.settings);
  }

  private answer(requestId: bigint, command: BaseCommand): void {
    const { error, producerSuccess } = command;
    const onAnswer = this.answers.get(requestId);
    if (producerSuccess?.producerReady !== false) this.answers.delete(requestId);
    onAnswer?.(error === undefined ? { type: 'command', command } : refused(error.error, error.message));
  }

  private finish(end: ConnectionEnd): void {
    this.ended = end;
    for (const onAnswer of this.answers.values()) onAnswer(unreachable(end.reason));
    this.answers.clear();
    for (const endpoint of this.endpoints.values()) endpoint.disconnected(end);
    this.endpoints.clear();
    this.wake();
  }
}
