/** The common part of producers and consumers: how they open, how the broker closes them, and when they are replaced. */
import { type AnswerName, reasonOf, refused, unreachable } from './commands.js';
import type { Connection, MakeRequest, RequestResult } from './connection.js';
import { Endpoint } from './endpoint.js';
import type { Repeatable } from './repeated-failures.js';
import { type Closed, type Refusal, SERVER_ERROR } from './types.js';

export interface EndpointPlace {
  readonly topic: string;
  /** Names the endpoint and its successors for operators, such as `subscription billing`. */
  readonly label: string;
  /** Called when the broker or the network ends this endpoint, so that its topic may have another owner now. */
  readonly onMoved: () => void;
}

/** The client looks the topic up again after this refusal, and repeats the request. */
const CLOSED_WHILE_OPENING = refused(SERVER_ERROR.serviceNotReady, 'closed by the broker while it opened');

export abstract class TopicEndpoint<Events extends { onClosed(closed: Closed): void }> extends Endpoint<Events> {
  private readonly createdAtMs: number;
  private wasClosedWhileOpening = false;

  constructor(
    connection: Connection,
    events: Events,
    private readonly place: EndpointPlace,
  ) {
    super(connection, events);
    this.createdAtMs = connection.settings.clock.now();
  }

  /** Returns the command that closes this endpoint. */
  protected abstract closing: MakeRequest;

  /** Takes the first answer to the request that opens this endpoint. Returns that answer if the endpoint is open now. */
  protected opening<Name extends AnswerName>(given: RequestResult<Name>): RequestResult<Name> {
    const result = this.connection.counted(this.repeatable('the opening'), this.createdAtMs, given);
    if (result.type !== 'answered') return this.notOpened(result);
    if (this.wasClosedWhileOpening) {
      void this.close();
      return CLOSED_WHILE_OPENING;
    }
    this.opened();
    return result;
  }

  /** During an unload, the broker's close can overtake its answer to the request that opens this endpoint. */
  protected closedByBroker(): void {
    if (this.state === 'opening') this.wasClosedWhileOpening = true;
    else this.closed({ type: 'closedByBroker' });
  }

  /** Sends a request of this endpoint. If it has failed before, ends the endpoint, so that its user opens another one. */
  protected async request<Name extends AnswerName>(
    what: string,
    name: Name,
    make: MakeRequest,
  ): Promise<RequestResult<Name>> {
    const { clock, failures } = this.connection.settings;
    const sentAtMs = clock.now();
    const result = await this.connection.request(name, make);
    if (result.type === 'answered') failures.succeeded(this.repeatable(what));
    return result.type === 'answered' || this.state !== 'open' ? result : this.failed(what, sentAtMs, result);
  }

  private failed(what: string, sentAtMs: number, refusal: Refusal): Refusal {
    const { connection } = this;
    const failure = { reason: refusal.type === 'refused' ? refusal.message : refusal.reason, sentAtMs };
    const { reason, replacesEndpoint } = connection.settings.failures.failed(
      this.repeatable(what),
      connection,
      failure,
    );
    const result = refusal.type === 'refused' ? refused(refusal.code, reason) : unreachable(reason);
    if (replacesEndpoint) {
      this.closed({ type: 'disconnected', cause: 'silent', reason: `replaced after failures: ${reasonOf(result)}` });
      void this.closeOnBroker();
    }
    return result;
  }

  protected repeatable(what: string): Repeatable {
    return { topic: this.place.topic, what: `${what} of ${this.place.label}` };
  }

  protected override closed(closed: Closed): void {
    this.place.onMoved();
    super.closed(closed);
  }

  protected async closeOnBroker(): Promise<void> {
    const { connection } = this;
    const result = await connection.request('success', this.closing);
    // The broker may still hold the name or the subscription. Only the end of the connection releases it then.
    if (result.type === 'unreachable' && connection.isRetired) connection.end('silent', result.reason);
  }
}
