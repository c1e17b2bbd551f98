/** Watches: requests for which a broker keeps sending updates, either of a topic's layout or of a namespace's topic list. */

import { after } from '../../../platform/index.js';
import { type BaseCommand, type Command, unreachable } from './commands.js';
import type { Connection } from './connection.js';
import { Endpoint } from './endpoint.js';
import type { BrokerRefusal, ConnectionEnd, Refusal, Session, StreamEvents, StreamResult } from './types.js';

export type StreamRead<Update> =
  | { readonly type: 'update'; readonly update: Update }
  /** The broker has ended the watch with an error. */
  | BrokerRefusal
  | { readonly type: 'malformed'; readonly reason: string };

/** Builds the open and close commands of one kind of watch, and parses its updates. */
export interface StreamKind<Update> {
  opening(id: bigint): Command;
  closing(id: bigint): Command;
  read(command: BaseCommand): StreamRead<Update>;
  /** Returns the whole state after an update, in a form in which equal states are deeply equal. */
  apply(known: Update, update: Update): Update;
  /** True if a state contains the segment of this Pulsar topic as an active one. */
  isActive?(known: Update, segmentTopic: string): boolean;
}

export function openStream<Update>(
  connection: Connection,
  kind: StreamKind<Update>,
  events: StreamEvents<Update>,
): Promise<StreamResult<Update>> {
  if (!connection.hasScalableTopics) {
    return Promise.resolve({ type: 'unsupported', reason: 'the broker has no scalable topics' });
  }
  return new Promise((resolve) => {
    new Stream(connection, kind, events, resolve).open();
  });
}

class Stream<Update> extends Endpoint<StreamEvents<Update>> implements Session {
  private cancelTimeout = () => {};

  constructor(
    connection: Connection,
    private readonly kind: StreamKind<Update>,
    events: StreamEvents<Update>,
    private readonly resolve: (result: StreamResult<Update>) => void,
  ) {
    super(connection, events);
  }

  open(): void {
    const { ended, settings } = this.connection;
    if (ended !== undefined) return this.disconnected(ended);
    this.cancelTimeout = after(settings.clock, settings.requestTimeoutMs, () => {
      this.fail(unreachable(`no answer within ${settings.requestTimeoutMs} ms`));
    });
    this.connection.send(this.kind.opening(this.id));
  }

  protected async closeOnBroker(): Promise<void> {
    this.connection.send(this.kind.closing(this.id));
  }

  receive(command: BaseCommand): void {
    const read = this.kind.read(command);
    if (read.type === 'malformed') return this.connection.end('protocol', read.reason);
    if (read.type === 'refused') return this.state === 'open' ? this.closed(read) : this.fail(read);
    const { update } = read;
    if (this.state === 'open') return this.emit(() => this.events.onUpdate(update));
    this.cancelTimeout();
    this.opened();
    this.resolve({ type: 'opened', session: this, first: update });
  }

  override disconnected(end: ConnectionEnd): void {
    if (this.state === 'opening') this.fail(unreachable(end.reason));
    else super.disconnected(end);
  }

  private fail(refusal: Refusal): void {
    this.cancelTimeout();
    this.resolve(this.notOpened(refusal));
  }
}
